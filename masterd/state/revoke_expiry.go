package state

import (
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/remaining"
)

// Expiry holds the times at which a node that receives no further updates stops accepting the
// credentials in its last map. A zero time means never.
type Expiry struct {
	People time.Time `json:"people,omitzero"` // SSH keys of people
	Nodes  time.Time `json:"nodes,omitzero"`  // SSH keys of candidates
	Calls  time.Time `json:"calls,omitzero"`  // client certificates of candidates
}

// computeExpiry returns when a node stops accepting the credentials in map m if the node never receives
// a newer map. The parameter replaced is the time at which the cluster replaced m. The last beacon
// for m keeps m valid for one more lease. During that lease, the node may keep extending the expiry
// of the SSH keys.
func computeExpiry(m *candmap.Map, replaced time.Time, authorize cluster.SSHAuthorize) Expiry {
	calls := replaced.Add(m.Lease())
	e := Expiry{People: calls.Add(m.PeopleLease()), Nodes: calls.Add(m.SSHLease()), Calls: calls}
	if m.Policy == cluster.PolicyBestEffort {
		e.Calls = time.Time{}
		if authorize == cluster.AuthorizeCommand {
			e.Nodes = time.Time{}
		}
	}
	return e
}

// SelectTime returns the expiry in e that applies to the kind of credential that k is.
func (e Expiry) SelectTime(k *RevokedKey) time.Time {
	switch {
	case k.Credential == remaining.Certificate:
		return e.Calls
	case k.Holder.Kind == remaining.Person:
		return e.People
	}
	return e.Nodes
}

func (e Expiry) extend(o Expiry) Expiry {
	return Expiry{cluster.PickLaterExpiry(e.People, o.People), cluster.PickLaterExpiry(e.Nodes, o.Nodes), cluster.PickLaterExpiry(e.Calls, o.Calls)}
}

// FindExpiry returns when a node stops accepting the revoked key k. Zero means never. The parameter
// held is the newest map version that the node is known to have received.
func (r *Revocations) FindExpiry(k *RevokedKey, held cluster.Version) time.Time {
	end := k.Expires
	for _, l := range r.Leases {
		if l.Version.Newer(held) && k.Version.Newer(l.Version) {
			end = cluster.PickLaterExpiry(end, l.Expiry.SelectTime(k))
		}
	}
	return end
}

// ListLongerLeases returns one Expiry for each map after the given version that has shortened a lease.
// Each Expiry is based on the previous, longer lease. A node that is still at the given version may
// apply that lease.
func (r *Revocations) ListLongerLeases(held cluster.Version) (list []Expiry) {
	for _, l := range r.Leases {
		if l.Version.Newer(held) {
			list = append(list, l.Expiry)
		}
	}
	return list
}

// recordLeases adds an EarlierLease if the map with the given version has shortened a lease. The
// parameters earlier and present are the expiry times under the old and the new leases.
func (r *Revocations) recordLeases(version cluster.Version, earlier, present Expiry) {
	if present.extend(earlier) == present {
		return
	}
	r.Leases = append(slices.Clone(r.Leases), EarlierLease{version, earlier})
	if len(r.Leases) > maxEarlierLeases {
		r.Leases[1].Expiry = r.Leases[1].Expiry.extend(r.Leases[0].Expiry)
		r.Leases = r.Leases[1:]
	}
}
