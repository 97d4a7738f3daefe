package state

import (
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/remaining"
	"rolekey/internal/times"
)

// Expiry says when a node that hears nothing more stops accepting the credentials of its map.
// A zero time means never.
type Expiry struct {
	People time.Time `json:"people,omitzero"` // SSH keys of people
	Nodes  time.Time `json:"nodes,omitzero"`  // SSH keys of candidates
	Calls  time.Time `json:"calls,omitzero"`  // client certificates of candidates
}

// computeExpiry returns the Expiry of a map that was replaced at that time. The last beacon is
// valid for one lease, and until then the node may extend the expiry of the SSH keys.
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

// SelectTime returns the time that applies to a key.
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

// FindExpiry returns when a node stops accepting a key, if all that is known of the node is that
// it has had a map of this version. Zero means never.
func (r *Revocations) FindExpiry(k *RevokedKey, held cluster.Version) time.Time {
	end := k.Expires
	for _, l := range r.Leases {
		if l.Version.Newer(held) && k.Version.Newer(l.Version) {
			end = times.PickLaterExpiry(end, l.Expiry.SelectTime(k))
		}
	}
	return end
}

// ListLongerLeases returns the expiry under each longer lease that a node may still apply, if it has
// confirmed no map after held.
func (r *Revocations) ListLongerLeases(held cluster.Version) (list []Expiry) {
	for _, l := range r.Leases {
		if l.Version.Newer(held) {
			list = append(list, l.Expiry)
		}
	}
	return list
}

// noteLeases records the earlier leases if a map has shortened one.
func (r *Revocations) noteLeases(version cluster.Version, earlier, present Expiry) {
	if present.extend(earlier) == present {
		return
	}
	r.Leases = append(slices.Clone(r.Leases), EarlierLease{version, earlier})
	if len(r.Leases) > maxEarlierLeases {
		r.Leases[1].Expiry = r.Leases[1].Expiry.extend(r.Leases[0].Expiry)
		r.Leases = r.Leases[1:]
	}
}
