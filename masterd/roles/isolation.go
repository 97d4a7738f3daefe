package roles

import (
	"rolekey/internal/finding"
	"rolekey/masterd/state"
)

// StepIsolation obtains the confirmation that a node must give when it becomes, or stops being,
// eligible for administrators' scopes. See state.NodeIsolation.
const StepIsolation StepKind = "isolation"

// DescribeMark is the warning shown when a node that is or was in an administrator's scope is made
// master capable. The text follows the node's name.
const DescribeMark = "is or was in a scope. Scoped people were root there, and what they left behind is root on all nodes once it is a master candidate"

// unmarks reports whether the request makes a node master capable that is or was in an administrator's
// scope, which clears the node's WasScoped mark.
func (m *modification) unmarks() bool { return m.n.WasScoped && is(m.req.MasterCapable, true) }

// checkMark refuses requests that could expose a master candidate's keys to a person who is or was root
// on the node through a scope.
func (m *modification) checkMark() error {
	switch name := m.n.Name; {
	case m.unmarks() && m.req.RAPI:
		return refuse(WrongState, "Node %s is or was in a scope, so RAPI cannot make it master capable", name).
			withHint("On the master, as root: gnt-node modify --master-capable=yes %s", name)
	case m.unmarks() && !m.req.Force:
		return refuse(WrongState, "Node %s %s", name, DescribeMark).
			withHint("If you trust the machine: gnt-node modify --force --master-capable=yes %s", name)
	case is(m.req.MasterCandidate, true) && m.n.Isolation == state.IsolationEnding:
		return refuse(WrongState, "Node %s has not confirmed that the sessions of scoped people have ended", name).
			withHint("Repeat the command when the node answers. gnt-node info %s shows its state", name)
	}
	return nil
}

// planIsolation sets p.Isolate and p.Unmark, which record how a change of master_capable affects
// whether the node can be in an administrator's scope. It does nothing for requests over the remote
// API.
func (m *modification) planIsolation(p *Plan) {
	if m.req.RAPI || m.s.FeatureLevel < state.LevelScopes {
		return
	}
	p.Isolate = is(m.req.MasterCapable, false) && m.n.Isolation != state.IsolationComplete
	p.Unmark = m.unmarks()
	if p.Unmark {
		p.Messages = append(p.Messages, makeWarning("was-scoped", finding.AboutNode(m.n.Name, ""), DescribeMark))
	}
}
