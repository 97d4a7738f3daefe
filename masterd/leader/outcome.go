package leader

import (
	"fmt"
	"slices"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/report/fault"
	"rolekey/masterd/engine"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// Outcome is the result of sending one map to the nodes. Each node that was not marked offline is in
// exactly one of the two lists, effective and missed. The field acks holds the answers of exactly the
// nodes in the first list. The zero Outcome means that nothing was published, or that the caller did
// not wait for the result.
//
// An Outcome is not updated: if a node confirms the map later, only the node's [Contact] shows that.
type Outcome struct {
	effective []cluster.NodeID // nodes that enforce this map or a newer one
	missed    []cluster.NodeID // nodes that had not confirmed the map when the master stopped waiting
	acks      map[cluster.NodeID]rpc.MapAck
}

// answer is the result of a delivery to one node.
type answer struct {
	node cluster.NodeID
	ack  rpc.MapAck
	ok   bool // the node enforces the delivered map or a newer one
}

// addAnswer adds a's node to o.effective if the node confirmed the map.
func (o *Outcome) addAnswer(a answer) {
	if a.ok {
		o.effective = append(o.effective, a.node)
		o.acks[a.node] = a.ack
	}
}

// noteMissed adds to o.missed each of the given nodes that has not confirmed the map.
func (o *Outcome) noteMissed(nodes []cluster.NodeID) {
	for _, n := range nodes {
		if _, ok := o.acks[n]; !ok {
			o.missed = append(o.missed, n)
		}
	}
}

// summarizeOutcome converts an Outcome to the form in which a job reports it.
func (w worker) summarizeOutcome(o Outcome) engine.Propagation {
	s := engine.Propagation{
		Done:        len(o.effective),
		All:         len(o.effective) + len(o.missed),
		Unreachable: w.l.listUnreachable(o),
		Unsaved:     w.l.listUnsaved(o),
		Notes:       describeOverruled(w.State(), o.acks),
		PeopleUntil: w.l.listPeopleExpiry(o),
	}

	if len(o.missed) > 0 {
		s.Allowance = w.l.FindMargins().Common.Allowance
		s.HasConfirmed = w.hasConfirmed
		s.Slow = w.l.findSlow(o)
		s.IsWorthWaiting = w.l.isWorthWaiting
		s.AwaitNode = w.l.awaitSlowNode
	}

	s.NotAskingNodes = listNotAsking(w.State(), o.acks)
	s.Faults = map[cluster.Name]fault.List{}
	for id, ack := range o.acks {
		if len(ack.Faults) > 0 {
			s.Faults[w.State().NameOf(id)] = ack.Faults
		}
	}
	return s
}

// hasConfirmed reports whether a node has stored the newest map and enforces it.
func (w worker) hasConfirmed(node cluster.NodeID) bool {
	c := w.l.Contact(node)
	return c.Ack.Durable && !c.isBehind(w.State().Head().Version)
}

// listUnreachable lists the nodes that have not confirmed the map, and until when they may
// trust an older one.
func (l *Leader) listUnreachable(o Outcome) []state.Unreachable {
	if len(o.missed) == 0 {
		return nil
	}

	st := l.cfg.Raft.State()
	margins := l.FindMargins()
	var out []state.Unreachable
	records := readLeaseRecords(st, o)
	for _, id := range o.missed {
		n := st.Node(id)
		if n == nil {
			continue
		}

		c := l.push.contacts.getContact(id)
		u := l.push.contacts.describeUnreachable(n, st.Params, l.now())
		extendSSHExpiry(&u, records.ListLongerLeases(c.Ack.Version))
		applyMargin(&u, margins.FindMargin(id))
		if c.lagsOnlyInMasterd(l.getPublishedMap().At()) {
			u.SSHUntil = stampTime(c.At) // sshd already enforced the map at the node's last answer
		}
		u.Code, u.Answer = c.explainLag(l.getPublishedMap().At())
		out = append(out, u)

		l.cfg.Log.Warn("a node has not confirmed the map",
			zap.String("of", string(n.Name)), zap.Stringer("confirmed", c.Ack.Version),
			zap.String("error", c.Err), zap.Strings("problems", c.Ack.Faults.ListTexts()))
	}

	return out
}

// listUnsaved returns a message for each node that enforces the map but cannot save it to disk. If such
// a node restarts, it trusts an older map until it learns of a newer one.
func (l *Leader) listUnsaved(o Outcome) []string {
	var out []string
	for _, id := range o.effective {
		if why := explainUnsaved(o.acks[id]); why != "" {
			if n := l.cfg.Raft.State().Node(id); n != nil {
				out = append(out, fmt.Sprintf("Node %s follows the change, and cannot store it: %s", n.Name, why))
			}
		}
	}
	slices.Sort(out)
	return out
}

// listNotAsking applies to clusters in which sshd should ask noded for the authorized keys at each
// login. It returns the nodes that have confirmed the map, but report a fault and have not switched
// their sshd to that mode.
func listNotAsking(st *state.State, acks map[cluster.NodeID]rpc.MapAck) (nodes []cluster.Name) {
	if !st.Params.SSHSetup || st.Params.SSH().Authorize != cluster.AuthorizeCommand {
		return nil
	}
	for _, n := range st.SortedNodes() {
		ack, confirmed := acks[n.UUID]
		failedToSwitch := confirmed && !ack.SSHCommand && len(ack.Faults) > 0
		if failedToSwitch {
			nodes = append(nodes, n.Name)
		}
	}
	return nodes
}
