package leader

import (
	"time"

	"rolekey/candmap"
	"rolekey/candmap/clocks"
	"rolekey/cluster"
	"rolekey/masterd/state"
)

// notePublished records that nodes may hold a lease that lasts until the given time. It is called
// before a map or a beacon is published.
func (r *contactTable) notePublished(until time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if until.After(r.until) {
		r.until = until
	}
}

// findLeaseExpiry returns the latest times at which the node stops trusting the map that it holds:
// rpcUntil for RPC calls, and sshUntil for SSH logins. sshUntil is zero if the node has reported no
// expiry for its SSH keys.
func (r *contactTable) findLeaseExpiry(
	id cluster.NodeID, lease, sshLease time.Duration, now time.Time,
) (rpcUntil, sshUntil time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()

	c := r.nodes[id]
	if c.At.IsZero() {
		return now.Add(lease), now.Add(lease).Add(sshLease)
	}

	// Take the latest of three times: when the node last answered, the lease expiry in that answer, and
	// the expiry of the newest published lease. The time of the answer is the lower bound for a node
	// whose lease had already expired, or had never begun.
	rpcUntil = c.At
	for _, t := range []time.Time{c.Ack.LeaseUntil, r.until} {
		if t.After(rpcUntil) {
			rpcUntil = t
		}
	}
	if c.Ack.SSHCommand {
		// The node's sshd asks noded at each login, so SSH access expires together with the lease.
		return rpcUntil, rpcUntil
	}

	sshUntil = c.Ack.SSHUntil
	// The node's SSH keys may expire later than the node reported, because the node keeps extending
	// their expiry while its lease is valid. A restart can extend the expiry even after the lease has
	// expired: the node then recomputes the expiry from the last time at which the cluster confirmed
	// the node's map.
	if !sshUntil.IsZero() {
		sshUntil = cluster.PickLater(sshUntil, rpcUntil.Add(sshLease))
	}
	return rpcUntil, sshUntil
}

// describeUnreachable returns two upper bounds for the unreachable node n: until when the node trusts
// its old map for RPC calls, and until when sshd on the node accepts the keys in that map.
func (r *contactTable) describeUnreachable(n *state.Node, p state.Params, now time.Time) state.Unreachable {
	lease := time.Duration(p.LeaseSeconds) * time.Second
	sshLease := time.Duration(p.SSHLeaseSeconds) * time.Second
	rpcUntil, sshUntil := r.findLeaseExpiry(n.UUID, lease, sshLease, now)
	u := state.Unreachable{Node: string(n.Name), RPCUntil: stampTime(rpcUntil), SSHUntil: stampTime(sshUntil)}

	if p.Policy == cluster.PolicyBestEffort {
		u.RPCUntil = nil // under this policy, the node's trust in its map never expires
	}
	if r.getContact(n.UUID).Ack.SSHCommand {
		u.SSHUntil = u.RPCUntil
		// At the node's last answer, sshd asked noded for the authorized keys at each login. If the
		// cluster does not use that mode any more, the node may since have switched to key files. Keys
		// in those files outlast the map's lease by sshLease.
		if p.SSH().Authorize != cluster.AuthorizeCommand {
			u.SSHUntil = stampTime(rpcUntil.Add(sshLease))
		}
	}

	if !p.SSHSetup || sshUntil.IsZero() {
		u.SSHUntil = nil // Rolekey wrote no SSH keys on the node, or keys that do not expire
	}
	return u
}

// readLeaseRecords returns the state's revocation records, from which callers read when leases were
// shortened. Callers need the records only for nodes that have not confirmed the map, so the result is
// empty if o lists no such node.
func readLeaseRecords(st *state.State, o Outcome) *state.Revocations {
	if len(o.missed) == 0 {
		return new(state.Revocations)
	}
	return new(st.ListRevocations())
}

// extendSSHExpiry postpones u.SSHUntil to the latest expiry in the given list. The list holds the
// expiries that result from earlier, longer leases. A node that has missed the shortening of a lease
// still applies the longer lease after a restart.
func extendSSHExpiry(u *state.Unreachable, longer []state.Expiry) {
	for _, e := range longer {
		if u.SSHUntil != nil {
			u.SSHUntil = stampTime(cluster.PickLater(*u.SSHUntil, e.Nodes))
		}
	}
}

// listPeopleExpiry returns, by node name, the latest time at which the administrators' SSH keys expire
// on a node. It covers the nodes that, according to o, have not confirmed the new map. It omits nodes
// on which only masterd is behind.
func (l *Leader) listPeopleExpiry(o Outcome) map[string]time.Time {
	st := l.cfg.Raft.State()
	out := map[string]time.Time{}
	records := readLeaseRecords(st, o)

	for _, id := range o.missed {
		n := st.Node(id)
		if n != nil && !l.Contact(id).lagsOnlyInMasterd(l.getPublishedMap().At()) {
			end := l.push.contacts.findPeopleExpiry(id, st.Params, l.now())
			for _, longer := range records.ListLongerLeases(l.push.contacts.getContact(id).Ack.Version) {
				end = cluster.PickLater(end, longer.People)
			}
			out[string(n.Name)] = candmap.Stamp(end)
		}
	}

	return out
}

// findPeopleExpiry returns the latest time at which the administrators' SSH keys expire on a node. The
// time that the node has reported is not an upper bound: after a restart, noded recomputes it from the
// last time at which the cluster confirmed its map.
func (r *contactTable) findPeopleExpiry(id cluster.NodeID, p state.Params, now time.Time) time.Time {
	rpcUntil, _ := r.findLeaseExpiry(id, time.Duration(p.LeaseSeconds)*time.Second, 0, now)
	return cluster.PickLater(r.getContact(id).Ack.PeopleUntil, rpcUntil.Add(p.PeopleLease()))
}

// FindMargins returns the safety margins to add to the expiry times that this master reports, because
// the nodes' clocks may differ from the master's.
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

// applyMargin adds the clock safety margin m to the expiry times in u. If the clocks are too uncertain
// to guarantee any expiry, it clears the times and stores the reason in u.EndUnknown.
func applyMargin(u *state.Unreachable, m clocks.Margin) {
	convert := func(expiry *time.Time) *time.Time {
		if expiry == nil || m.Uncertainty != "" {
			return nil
		}
		return stampTime(m.StateEnd(*expiry))
	}
	u.RPCUntil = convert(u.RPCUntil)
	u.SSHUntil = convert(u.SSHUntil)
	u.EndUnknown = m.Uncertainty
}

func stampTime(t time.Time) *time.Time {
	t = candmap.Stamp(t)
	return &t
}
