package leader

import (
	"slices"
	"strings"
	"sync"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/safetext"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// reach remembers what each node acknowledged to this master last. After a change of master
// it is empty. For a node that has not answered yet, it assumes the longest trust that the
// parameters allow.
type reach struct {
	mu    sync.Mutex
	nodes map[cluster.NodeID]Contact
	// What a node that does not answer this master may have heard from others: the newest
	// map that was published, and when the lease of its newest beacon ends.
	told  cluster.Version
	until time.Time
}

// Contact is what a master knows of its last calls to a node.
type Contact struct {
	Ack      rpc.MapAck
	At       time.Time // of the last answer; zero: none
	asked    time.Time // of the last attempt
	Failures int       // attempts since the last answer
	slow     int       // slow answers since the last quick one
	Err      string
	code     cluster.Code // of Err

	leaseUntil time.Time // Ack.LeaseUntil as the node says it, without a limit
}

// A node that keeps answering slowly must not delay every publication.
const (
	slowAnswer    = time.Second
	givenUpAsSlow = 3
)

// givenUp reports whether publications do not wait for the node.
func (c Contact) givenUp() bool { return c.Failures >= givenUpAfter || c.slow >= givenUpAsSlow }

// enforces reports whether the node enforces the whole map that it holds. A node that cannot
// write its authorized_keys refuses calls, but not logins.
func (c Contact) enforces() bool { return enforces(c.Ack) }

func enforces(ack rpc.MapAck) bool {
	return !slices.ContainsFunc(ack.Problems, func(p string) bool { return strings.HasPrefix(p, "apply") })
}

func newReach() *reach { return &reach{nodes: map[cluster.NodeID]Contact{}} }

// answered notes an acknowledgement, and whether it was slow. The end of its leases is the
// node's own claim, so it is limited to the longest that any map allows. An SSH lease that
// has ended counts as ending now.
func (r *reach) answered(id cluster.NodeID, ack rpc.MapAck, now time.Time, slow bool) {
	claimed := ack.LeaseUntil
	ack.LeaseUntil = earlier(ack.LeaseUntil, now.Add(candmap.MaxLease))
	if ack.SSHUntil = earlier(ack.SSHUntil, now.Add(candmap.MaxLease+candmap.MaxSSHLease)); !ack.SSHUntil.IsZero() {
		ack.SSHUntil = later(ack.SSHUntil, now)
	}
	ack.PeopleUntil = earlier(ack.PeopleUntil, now.Add(candmap.MaxLease+candmap.MaxPeopleLease))
	r.mu.Lock()
	defer r.mu.Unlock()
	c := Contact{Ack: ack, At: now, asked: now, leaseUntil: claimed}
	if slow {
		c.slow = r.nodes[id].slow + 1
	}
	r.nodes[id] = c
}

func earlier(a, b time.Time) time.Time {
	if a.After(b) {
		return b
	}
	return a
}

func (r *reach) failed(id cluster.NodeID, err error, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.nodes[id]
	c.Failures++
	c.asked = now
	c.Err, c.code = said(err.Error()), cluster.CodeOf(err)
	r.nodes[id] = c
}

// maxSaid bounds what a node says of its problems. It has room for several, each with its hint.
const maxSaid = 1500

// said makes one line of limited length from a text that may come from a node.
func said(text string) string {
	return safetext.Shorten(strings.ReplaceAll(text, "\n", "; "), maxSaid)
}

// answer returns why a node does not follow a map, in its own words, and the code if it
// refused the map. Both are empty if the node does not answer.
func (c Contact) answer(at cluster.Version) (code, text string) {
	switch {
	case c.Failures > 0 && (c.code == cluster.CodeUnavailable || c.code == ""), c.At.IsZero() && c.Failures == 0:
		return "", ""
	case c.Failures > 0:
		return string(c.code), c.Err
	case at.Newer(c.Ack.Version):
		return "", said(strings.Join(append([]string{"it still follows map " + c.Ack.Version.String()}, c.Ack.Problems...), "; "))
	}
	return "", said(strings.Join(c.Ack.Problems, "; "))
}

// unsaved returns why a node that follows a map cannot store it; empty if it can.
func unsaved(ack rpc.MapAck) string {
	for _, p := range ack.Problems {
		if !ack.Durable && !strings.HasPrefix(p, rpc.SSHDProblem) {
			return said(p) // other problems of the disk have the same cause
		}
	}
	return ""
}

// back notes that a node answers again, so that publications wait for it.
func (r *reach) back(id cluster.NodeID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.nodes[id]
	c.Failures, c.slow, c.Err = 0, 0, ""
	r.nodes[id] = c
}

// strange notes that a node answers but does not know the voters. It needs the map at once,
// even if it was given up before.
func (r *reach) strange(id cluster.NodeID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.nodes[id]
	c.Failures, c.slow, c.Err, c.asked, c.Ack.Version = 0, 0, "", time.Time{}, cluster.Version{}
	r.nodes[id] = c
}

// asking notes that an attempt begins.
func (r *reach) asking(id cluster.NodeID, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.nodes[id]
	c.asked = now
	r.nodes[id] = c
}

// rest is the pause between two attempts to reach the node.
func (c Contact) rest() time.Duration {
	switch {
	case c.givenUp():
		return pushTimeout
	case c.Failures > 0:
		return reconcilePause
	default:
		return 0
	}
}

func (r *reach) of(id cluster.NodeID) Contact {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.nodes[id]
}

// tell notes that a map, or a beacon for it, is about to be published, and when the lease
// that it gives ends.
func (r *reach) tell(v cluster.Version, until time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if v.Newer(r.told) {
		r.told = v
	}
	if until.After(r.until) {
		r.until = until
	}
}

// ends returns until when, at the latest, a node trusts the map that it holds, for calls and
// for SSH logins.
func (r *reach) ends(id cluster.NodeID, lease, sshLease time.Duration, now time.Time) (rpcUntil, sshUntil time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.nodes[id]
	if c.At.IsZero() {
		return now.Add(lease), now.Add(lease).Add(sshLease)
	}
	rpcUntil = c.At // if the lease had ended by then, or never began
	for _, t := range []time.Time{c.Ack.LeaseUntil, r.until} {
		if t.After(rpcUntil) {
			rpcUntil = t
		}
	}
	if c.Ack.SSHCommand {
		return rpcUntil, rpcUntil // its sshd asks noded, which refuses after the lease
	}
	sshUntil = c.Ack.SSHUntil
	// While its lease runs, a node extends the expiry at half-life, and when keys change.
	if !sshUntil.IsZero() && (rpcUntil.After(sshUntil.Add(-sshLease/2)) || r.told.Newer(c.Ack.Version)) {
		sshUntil = rpcUntil.Add(sshLease)
	}
	return rpcUntil, sshUntil
}

// bounds returns until when, at the latest, an unreachable node trusts an older map, and its
// sshd an older key.
func (r *reach) bounds(n *state.Node, p state.Params, now time.Time) state.Unreachable {
	rpcUntil, sshUntil := r.ends(n.UUID, time.Duration(p.LeaseSeconds)*time.Second, time.Duration(p.SSHLeaseSeconds)*time.Second, now)
	u := state.Unreachable{Node: string(n.Name), RPCUntil: stamp(rpcUntil), SSHUntil: stamp(sshUntil)}
	if p.Policy == cluster.PolicyBestEffort {
		u.RPCUntil = nil // it trusts the map for ever
	}
	if r.of(n.UUID).Ack.SSHCommand {
		u.SSHUntil = u.RPCUntil
		if p.SSH().Authorize != cluster.AuthorizeCommand { // it may have changed to keys with an expiry time since
			u.SSHUntil = stamp(rpcUntil.Add(time.Duration(p.SSHLeaseSeconds) * time.Second))
		}
	}
	if !p.SSHSetup || sshUntil.IsZero() {
		u.SSHUntil = nil // Rolekey wrote no key there, or keys without an expiry time
	}
	return u
}

// peopleUntil returns peopleEnd for the nodes that have not confirmed a map, by their names.
func (l *Leader) peopleUntil(o Outcome) map[string]time.Time {
	st, out := l.cfg.Raft.State(), map[string]time.Time{}
	for _, id := range o.missed {
		if n := st.Node(id); n != nil {
			out[string(n.Name)] = candmap.Stamp(l.push.reach.peopleEnd(id, st.Params, l.now()))
		}
	}
	return out
}

// peopleEnd returns when the SSH keys of people expire on a node, at the latest. While the
// node trusts its map, it extends the expiry as soon as a tenth of the lease is over.
func (r *reach) peopleEnd(id cluster.NodeID, p state.Params, now time.Time) time.Time {
	rpcUntil, _ := r.ends(id, time.Duration(p.LeaseSeconds)*time.Second, 0, now)
	r.mu.Lock()
	defer r.mu.Unlock()
	c, lease := r.nodes[id], p.PeopleLease()
	if end := c.Ack.PeopleUntil; !end.IsZero() && !r.told.Newer(c.Ack.Version) && !rpcUntil.After(end.Add(-lease/10*9)) {
		return end
	}
	return later(c.Ack.PeopleUntil, rpcUntil.Add(lease))
}

func stamp(t time.Time) *time.Time {
	t = candmap.Stamp(t)
	return &t
}
