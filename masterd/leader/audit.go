package leader

import (
	"strings"

	"rolekey/cluster"
	"rolekey/internal/audit"
	"rolekey/masterd/internal/ops"
	"rolekey/masterd/state"
	"rolekey/sshkeys"
)

// committed is a command, and the states before and after it.
type committed struct {
	before, after *state.State
	kind          string
	body          any
	result        state.Result
}

// buildEvent describes what a command did, without who asked for it. It returns false for
// commands that the audit log does not record. Package ops describes jobs and direct operations;
// the other commands are those of the plans of jobs, and of the master itself.
func (c committed) buildEvent() (audit.Event, bool) {
	commit := ops.Commit{Before: c.before, After: c.after, Kind: c.kind, Body: c.body, Result: c.result}
	e, recorded := commit.BuildEvent()
	if commit.IsDeclared() {
		return e, recorded
	}
	switch b := c.body.(type) {
	case state.Tick:
		return e, !c.result.Version.IsZero()
	case state.AdmissionSpent:
		e.Act, e.Target = audit.AdmissionSpent, b.ID.String()
	case state.NodeAdmit:
		e.Act, e.Target = audit.AdmissionUsed, string(b.Name)
		e.After = audit.Values{"record": b.Record.String(), "uuid": b.Node.String()}
	case state.ParamsChange:
		e.Before, e.After = ops.DiffFields(c.before.Params, c.after.Params)
	case state.AdminChange:
		e.Target = b.Name
		e.Before, e.After = ops.DiffFields(describeAdmin(c.before, b.Name), describeAdmin(c.after, b.Name))
		noteAddedOrRemoved(e.After, c, b.Name)
	case state.LockChange:
		e.Before, e.After = ops.DiffFields(c.before.Lock, c.after.Lock)
	case state.AuthoritiesChange:
		if e.Op += " " + b.Step; b.Only != nil {
			e.Target = b.Only.Name
		}
	case state.RestartTurnChange:
		e.Target, e.After = b.Unit, audit.Values{"node": string(c.before.NameOf(b.Node))}
	case state.OverruledReport:
		e.Target = ops.JoinNodeNames(c.before, b.Heard)
	case state.SetVoters:
		e.Before, e.After = audit.Values{"voters": joinVoterNames(c.before)}, audit.Values{"voters": joinVoterNames(c.after)}
	case state.SetMaster:
		e.Target = string(c.after.NameOf(b.Node))
		e.Before, e.After = audit.Values{"master": string(c.before.NameOf(c.before.Master))}, audit.Values{"master": e.Target}
	default:
		c.describeNodeChange(&e)
	}
	return e, true
}

// describeNodeChange adds how the node changed that a command is about.
func (c committed) describeNodeChange(e *audit.Event) {
	id := c.result.Node
	switch b := c.body.(type) {
	case state.NodeChange:
		id = b.Node
	case state.NodeAddress:
		id = b.Node
	case state.NodeCerts:
		id, e.Op = b.Node, e.Op+" "+b.Kind
	case state.NodeRemove:
		id = b.Node
	case state.HostKeysClaim:
		id = b.Node
	case state.HostKeysDecision:
		id = b.Node
	}
	if id.IsZero() {
		return
	}
	if e.Target = string(c.before.NameOf(id)); e.Target == "" {
		e.Target = string(c.after.NameOf(id))
	}
	e.Before, e.After = ops.DiffFields(describeNode(c.before, id), describeNode(c.after, id))
}

// auditedNode is what the audit log records of a node.
type auditedNode struct {
	Role string `json:"role"`
	cluster.Flags
	Voter       bool          `json:"voter"`
	Name        cluster.Name  `json:"name"`
	Addresses   any           `json:"addresses"`
	Ports       cluster.Ports `json:"ports"`
	Incarnation uint64        `json:"incarnation"`
	Tags        []string      `json:"tags"`
	HostKeys    string        `json:"host_keys"` // fingerprints; the port of sshd is in Ports
	Pending     string        `json:"pending_host_keys,omitempty"`
	PendingPort uint16        `json:"pending_ssh_port,omitempty"`

	Isolation state.Isolation `json:"isolation,omitempty"`
	WasScoped bool            `json:"was_scoped,omitempty"`
	Held      bool            `json:"held,omitempty"` // sync must not promote it
}

func describeNode(s *state.State, id cluster.NodeID) any {
	n := s.Node(id)
	if n == nil {
		return nil
	}
	out := auditedNode{
		n.Flags.Role(s.Master == id).String(), n.Flags, n.Voter, n.Name, n.Addresses, n.Ports, n.Incarnation, n.Tags,
		joinFingerprints(n.HostKeys), "", 0, n.Isolation, n.WasScoped, n.Ganeti.Held,
	}
	if p := n.PendingHostKeys; p != nil {
		out.Pending, out.PendingPort = joinFingerprints(p.Keys), p.Port
		if p.Rejected {
			out.Pending = "rejected: " + out.Pending
		}
	}
	return out
}

func joinFingerprints(keys []cluster.SSHKey) string {
	var list []string
	for _, k := range keys {
		list = append(list, sshkeys.Fingerprint(k))
	}
	return strings.Join(list, ",")
}

func joinVoterNames(s *state.State) string {
	var names []string
	for _, n := range s.SortedNodes() {
		if n.Voter {
			names = append(names, string(n.Name))
		}
	}
	return strings.Join(names, ",")
}
