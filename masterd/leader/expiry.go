package leader

import (
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/clocks"
	"rolekey/internal/times"
	"rolekey/masterd/state"
)

// notePublished notes that a map, or a beacon for it, is about to be published, and when the lease
// that it gives expires.
func (r *contactTable) notePublished(until time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if until.After(r.until) {
		r.until = until
	}
}

// findLeaseExpiry returns until when, at the latest, a node trusts the map that it holds, for calls and
// for SSH logins.
func (r *contactTable) findLeaseExpiry(
	id cluster.NodeID, lease, sshLease time.Duration, now time.Time,
) (rpcUntil, sshUntil time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()

	c := r.nodes[id]
	if c.At.IsZero() {
		return now.Add(lease), now.Add(lease).Add(sshLease)
	}

	rpcUntil = c.At // if the lease had expired by then, or never began
	for _, t := range []time.Time{c.Ack.LeaseUntil, r.until} {
		if t.After(rpcUntil) {
			rpcUntil = t
		}
	}
	if c.Ack.SSHCommand {
		return rpcUntil, rpcUntil // its sshd asks noded, which refuses after the lease
	}

	sshUntil = c.Ack.SSHUntil
	// While its lease runs, a node extends the expiry. After a restart it does so even when stale,
	// because it counts from the last time at which the cluster confirmed its map.
	if !sshUntil.IsZero() {
		sshUntil = times.PickLater(sshUntil, rpcUntil.Add(sshLease))
	}
	return rpcUntil, sshUntil
}

// describeUnreachable returns until when, at the latest, an unreachable node trusts an older map,
// and its sshd an older key.
func (r *contactTable) describeUnreachable(n *state.Node, p state.Params, now time.Time) state.Unreachable {
	lease := time.Duration(p.LeaseSeconds) * time.Second
	sshLease := time.Duration(p.SSHLeaseSeconds) * time.Second
	rpcUntil, sshUntil := r.findLeaseExpiry(n.UUID, lease, sshLease, now)
	u := state.Unreachable{Node: string(n.Name), RPCUntil: stampTime(rpcUntil), SSHUntil: stampTime(sshUntil)}
	if p.Policy == cluster.PolicyBestEffort {
		u.RPCUntil = nil // it trusts the map for ever
	}
	if r.getContact(n.UUID).Ack.SSHCommand {
		u.SSHUntil = u.RPCUntil
		if p.SSH().Authorize != cluster.AuthorizeCommand { // it may have changed to keys with an expiry time since
			u.SSHUntil = stampTime(rpcUntil.Add(sshLease))
		}
	}
	if !p.SSHSetup || sshUntil.IsZero() {
		u.SSHUntil = nil // Rolekey wrote no key there, or keys without an expiry time
	}
	return u
}

// readLeaseRecords returns the record of shortened leases, if a node has missed the map.
func readLeaseRecords(st *state.State, o Outcome) *state.Revocations {
	if len(o.missed) == 0 {
		return new(state.Revocations)
	}
	return new(st.ListRevocations())
}

// extendSSHExpiry covers a node that has missed the shortening of a lease, and counts with the longer
// one after a restart.
func extendSSHExpiry(u *state.Unreachable, longer []state.Expiry) {
	for _, e := range longer {
		if u.SSHUntil != nil {
			u.SSHUntil = stampTime(times.PickLater(*u.SSHUntil, e.Nodes))
		}
	}
}

// listPeopleExpiry returns findPeopleExpiry for the nodes that have not confirmed a map, by their
// names.
func (l *Leader) listPeopleExpiry(o Outcome) map[string]time.Time {
	st := l.cfg.Raft.State()
	out := map[string]time.Time{}
	records := readLeaseRecords(st, o)
	for _, id := range o.missed {
		n := st.Node(id)
		if n != nil && !l.Contact(id).lagsOnlyInMasterd(l.getPublishedMap().At()) {
			end := l.push.contacts.findPeopleExpiry(id, st.Params, l.now())
			for _, longer := range records.ListLongerLeases(l.push.contacts.getContact(id).Ack.Version) {
				end = times.PickLater(end, longer.People)
			}
			out[string(n.Name)] = candmap.Stamp(end)
		}
	}
	return out
}

// findPeopleExpiry returns when the SSH keys of people expire on a node, at the latest. The time
// that the node has reported is no upper bound: after a restart, noded computes it again from the
// last time at which the cluster confirmed its map.
func (r *contactTable) findPeopleExpiry(id cluster.NodeID, p state.Params, now time.Time) time.Time {
	rpcUntil, _ := r.findLeaseExpiry(id, time.Duration(p.LeaseSeconds)*time.Second, 0, now)
	return times.PickLater(r.getContact(id).Ack.PeopleUntil, rpcUntil.Add(p.PeopleLease()))
}

// FindMargins returns what must be added to the expiry times that this master reports, because the
// nodes' clocks may differ from its own.
func (l *Leader) FindMargins() clocks.Margins {
	st := l.cfg.Raft.State()
	now := l.now()
	seen := &l.push.contacts.clocks
	lease := time.Duration(st.Params.LeaseSeconds) * time.Second

	var machines []*state.Node
	var recent []clocks.Reading
	for id, n := range st.Nodes {
		if id == st.Master {
			continue
		}
		machines = append(machines, n)
		if r, age, ok := seen.findReading(n, now); ok && age <= 2*lease {
			recent = append(recent, r)
		}
	}

	for _, m := range st.Revocations.Machines {
		machines = append(machines, &state.Node{UUID: m.Node, Name: m.Name})
	}

	margins := clocks.MakeMargins(recent, clocks.FindAllowance(st.FeatureLevel, lease))
	for _, n := range machines {
		if r, _, ok := seen.findReading(n, now); ok {
			margins.AddReading(n.UUID, r)
		}
	}
	return margins
}

// applyMargin adds a margin to a node's expiry times. If the clocks allow no promise, it removes the
// times and records why.
func applyMargin(u *state.Unreachable, m clocks.Margin) {
	convert := func(expiry *time.Time) *time.Time {
		if expiry == nil || m.Doubt != "" {
			return nil
		}
		return stampTime(m.StateEnd(*expiry))
	}
	u.RPCUntil = convert(u.RPCUntil)
	u.SSHUntil = convert(u.SSHUntil)
	u.EndUnknown = m.Doubt
}

func stampTime(t time.Time) *time.Time {
	t = candmap.Stamp(t)
	return &t
}
