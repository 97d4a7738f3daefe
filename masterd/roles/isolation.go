package roles

import (
	"rolekey/internal/finding"
	"rolekey/masterd/state"
)

// StepIsolation asks the node for the answer that its isolation waits for; see state.NodeIsolation.
const StepIsolation StepKind = "isolation"

// DescribeMark says what it means to make a node master capable that is or was in a scope.
const DescribeMark = "is or was in a scope. Scoped people were root there, and what they left behind is root on all nodes once it is a master candidate"

// unmarks reports whether the request makes a marked node master capable.
func (m *modification) unmarks() bool { return m.n.WasScoped && is(m.req.MasterCapable, true) }

// checkMark refuses what would give a candidate's keys to a scoped person.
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

// planIsolation notes what a request of root means for scopes.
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
