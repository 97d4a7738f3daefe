package roles

import (
	"rolekey/internal/report/finding"
	"rolekey/masterd/state"
)

// StepIsolation obtains a node's confirmation after a change of master_capable. Before people who are
// limited to some nodes get access, the node must confirm that it holds none of a candidate's keys and
// data. Before the node can be a candidate again, it must confirm that those people's sessions have
// ended. See state.NodeIsolation.
const StepIsolation StepKind = "isolation"

// DescribeMark is the warning about making a node master capable after people who are limited to some
// nodes have had root access there. The text follows the node's name.
const DescribeMark = "is or was in a scope. Scoped people were root there, and what they left behind is root on all nodes once it is a master candidate"

// unmarks reports whether the request clears the node's WasScoped flag by making the node master
// capable. The flag means that a person who is limited to some nodes has or had root access there.
func (m *modification) unmarks() bool { return m.n.WasScoped && is(m.req.MasterCapable, true) }

// checkMark protects a master candidate's keys from people who are limited to some nodes. If such a
// person has or had root access to the node, only a local request with Force may make the node master
// capable. Promotion is refused until the node has confirmed that those people's sessions have ended.
func (m *modification) checkMark() error {
	switch name := m.n.Name; {
	case m.unmarks() && m.req.RAPI:
		return refuse(WrongState, "Node %s is or was in a scope, so RAPI cannot make it master capable", name).
			withHint("If you trust the machine, on the master, as root: gnt-node modify --master-capable=yes %s", name)
	case m.unmarks() && !m.req.Force:
		return refuse(WrongState, "Node %s %s", name, DescribeMark).
			withHint("If you trust the machine: gnt-node modify --force --master-capable=yes %s", name)
	case is(m.req.MasterCandidate, true) && m.n.Isolation == state.IsolationEnding:
		return refuse(WrongState, "Node %s has not confirmed that the sessions of scoped people have ended", name).
			withHint("Repeat the command when the node answers. gnt-node info %s shows its state", name)
	}
	return nil
}

// planIsolation sets p.Isolate and p.Unmark for a change of master_capable. That flag affects whether
// people who are limited to some nodes can get access to the node. planIsolation does nothing for
// requests over the remote API.
func (m *modification) planIsolation(p *Plan) {
	if m.req.RAPI {
		return
	}
	p.Isolate = is(m.req.MasterCapable, false) && m.n.Isolation != state.IsolationComplete
	p.Unmark = m.unmarks()
	if p.Unmark {
		p.Messages = append(p.Messages, makeWarning("was-scoped", finding.AboutNode(m.n.Name, ""), DescribeMark))
	}
}
