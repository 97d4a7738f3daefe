package state

import (
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/remaining"
	"rolekey/internal/times"
)

// Expiry holds the times at which a node that receives no further updates stops accepting the
// credentials in its last map. A zero time means never.
type Expiry struct {
	People time.Time `json:"people,omitzero"` // SSH keys of people
	Nodes  time.Time `json:"nodes,omitzero"`  // SSH keys of candidates
	Calls  time.Time `json:"calls,omitzero"`  // client certificates of candidates
}

// computeExpiry returns when a node that stays on map m stops accepting its credentials, given that the
// cluster replaced m at the time replaced. The last beacon for m keeps the map valid for one more
// lease, and until then the node may keep extending the expiry of the SSH keys.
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
	return Expiry{times.PickLaterExpiry(e.People, o.People), times.PickLaterExpiry(e.Nodes, o.Nodes), times.PickLaterExpiry(e.Calls, o.Calls)}
}

// FindExpiry returns when a node stops accepting the revoked key k, assuming that held is the newest
// map version that the node is known to have received. Zero means never.
func (r *Revocations) FindExpiry(k *RevokedKey, held cluster.Version) time.Time {
	end := k.Expires
	for _, l := range r.Leases {
		if l.Version.Newer(held) && k.Version.Newer(l.Version) {
			end = times.PickLaterExpiry(end, l.Expiry.SelectTime(k))
		}
	}
	return end
}

// ListLongerLeases returns an Expiry for each time that a lease was shortened after map version held. A
// node that has confirmed no newer map may still apply the longer leases.
func (r *Revocations) ListLongerLeases(held cluster.Version) (list []Expiry) {
	for _, l := range r.Leases {
		if l.Version.Newer(held) {
			list = append(list, l.Expiry)
		}
	}
	return list
}

// recordLeases adds an EarlierLease if the map with the given version has shortened a lease. earlier and
// present are the expiry times under the old and the new leases.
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
