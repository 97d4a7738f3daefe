package leader

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/input/recipients"
	"rolekey/internal/report/audit"
	"rolekey/masterd/ops"
	"rolekey/masterd/state"
	"rolekey/pki"
	"rolekey/sshkeys"
)

// committed holds the input for an audit event: a command, its result, and the replicated state before
// and after the command.
type committed struct {
	before, after *state.State
	kind          string
	body          any
	result        state.Result
}

// buildEvent returns the audit event for the command, with the caller not yet filled in. It returns
// false for commands that the audit log does not record. Package ops builds the events for jobs and for
// operations that commit without a job. This method handles the other commands, which running jobs or
// the master itself have issued.
func (c committed) buildEvent() (audit.Event, bool) {
	commit := ops.Commit{Before: c.before, After: c.after, Kind: c.kind, Body: c.body, Result: c.result}
	e, recorded := commit.BuildEvent()
	if commit.IsDeclared() {
		return e, recorded
	}

	switch b := c.body.(type) {
	case state.Tick:
		return e, !c.result.Version.IsZero()
	case state.JoinTokenSpent:
		e.Act = audit.JoinTokenSpent
		e.Target = b.ID.String()
	case state.NodeAdmit:
		e.Act = audit.JoinTokenUsed
		e.Target = string(b.Name)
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
		e.Op += " " + b.Step
		if b.Only != nil {
			e.Target = b.Only.Name
		}
	case state.RestartPermitChange:
		e.Target = b.Unit
		e.After = audit.Values{"node": string(c.before.NameOf(b.Node))}
	case state.NarrowedRevoke:
		var services []string
		for _, s := range b.Services {
			services = append(services, s.Grant+" on "+string(c.before.NameOf(s.Node)))
		}
		e.Target = strings.Join(services, ", ")
	case state.OverruledReport:
		e.Target = ops.JoinNodeNames(c.before, b.Heard)
	case state.SetVoters:
		e.Before, e.After = audit.Values{"voters": joinVoterNames(c.before)}, audit.Values{"voters": joinVoterNames(c.after)}
	case state.SetMaster:
		e.Target = string(c.after.NameOf(b.Node))
		e.Before = audit.Values{"master": string(c.before.NameOf(c.before.Master))}
		e.After = audit.Values{"master": e.Target}
	default:
		c.describeNodeChange(&e)
	}
	return e, true
}

// describeNodeChange fills in e for a command that affects one node: it sets the node's name and the
// fields that changed. It does nothing for other commands.
func (c committed) describeNodeChange(e *audit.Event) {
	id := c.result.Node
	switch b := c.body.(type) {
	case state.NodeChange:
		id = b.Node
	case state.NodeAddress:
		id = b.Node
	case state.NodeCerts:
		id = b.Node
		e.Op += " " + b.Kind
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

	e.Target = string(c.before.NameOf(id))
	if e.Target == "" {
		e.Target = string(c.after.NameOf(id))
	}
	e.Before, e.After = ops.DiffFields(describeNode(c.before, id), describeNode(c.after, id))
}

// auditedNode holds the properties of a node that the audit log records.
type auditedNode struct {
	Role string `json:"role"`
	cluster.Flags
	Voter       bool          `json:"voter"`
	Name        cluster.Name  `json:"name"`
	Addresses   any           `json:"addresses"`
	Ports       cluster.Ports `json:"ports"`
	Incarnation uint64        `json:"incarnation"`
	Tags        []string      `json:"tags"`
	HostKeys    string        `json:"host_keys"` // fingerprints of the SSH host keys; sshd's port is in Ports
	Pending     string        `json:"pending_host_keys,omitempty"`
	PendingPort uint16        `json:"pending_ssh_port,omitempty"`

	Isolation state.Isolation `json:"isolation,omitempty"`
	WasScoped bool            `json:"was_scoped,omitempty"`
	Held      bool            `json:"held,omitempty"` // the sync with Ganeti must not promote the node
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
		out.Pending = joinFingerprints(p.Keys)
		out.PendingPort = p.Port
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

// auditedAdmin holds the properties of an administrator that the audit log records.
type auditedAdmin struct {
	SSH        string             `json:"ssh,omitempty"` // fingerprints of the person's SSH keys
	On         string             `json:"on,omitempty"`  // node selectors of the person's scope; empty means all nodes
	From       string             `json:"from,omitempty"`
	Until      time.Time          `json:"until,omitzero"`
	Recipient  string             `json:"recipient,omitempty"` // fingerprint of the person's recipient key
	Permission cluster.Permission `json:"permission,omitempty"`
	Digest     cluster.Digest     `json:"digest,omitzero"` // digest of the person's remote API certificate
}

func describeAdmin(s *state.State, name string) auditedAdmin {
	var out auditedAdmin
	if a := s.Admin(name); a != nil {
		out.SSH = joinFingerprints(a.SSH)
		out.From = strings.Join(s.Origins(a), ",")
		out.Until = a.Until
		out.On = strings.Join(s.ListSelectors(a.Scope), ",")

		if key, err := recipients.Parse(a.Recipient); err == nil {
			out.Recipient = key.Fingerprint
		}
	}

	if c := s.RAPI.AdminNamed(name); c != nil {
		out.Permission, out.Digest = c.Permission, c.Digest
	}
	return out
}

// buildEvents returns the audit events for the command. A command that changes several administrators
// produces one event for each, as if each had been changed separately.
func (c committed) buildEvents() (list []audit.Event) {
	parts := []committed{c}
	if many, ok := c.body.(state.AdminsChange); ok {
		parts = nil
		for _, name := range many.ListNames() {
			parts = append(parts, committed{c.before, c.after, state.KindAdmin, state.AdminChange{Name: name}, c.result})
		}
	}

	for _, part := range parts {
		if e, ok := part.buildEvent(); ok {
			list = append(list, e)
		}
	}
	return append(list, c.buildHoldingEvents()...)
}

// buildHoldingEvents returns an event for each user of the remote API and each join token that the
// command has ended together with somebody's access, as if each had been ended separately.
func (c committed) buildHoldingEvents() (list []audit.Event) {
	if !slices.Contains([]string{state.KindAdmin, state.KindAdmins, state.KindRAPIAdmin, state.KindRAPIUser}, c.kind) {
		return nil
	}

	add := func(part committed) {
		e, _ := part.buildEvent() // both kinds are always recorded
		list = append(list, e)
	}

	ended := state.FindEndedHoldings(c.before, c.after)
	for _, u := range ended.Users {
		if c.after.RAPI.User(u.Name) == nil {
			add(committed{c.before, c.after, state.KindRAPIUser, state.RAPIUserChange{Name: u.Name}, c.result})
		}
	}
	for _, t := range ended.Tokens {
		if c.after.JoinTokens[t.ID].State == pki.RecordRevoked {
			add(committed{c.before, c.after, state.KindJoinTokenRevoke, state.JoinTokenRevoke{ID: t.ID}, c.result})
		}
	}
	return list
}

// noteAddedOrRemoved sets after["administrator"] to "added" or "removed" if the command c created or
// deleted the named administrator, rather than modifying an existing one.
func noteAddedOrRemoved(after audit.Values, c committed, name string) {
	switch was, is := c.before.HasPerson(name), c.after.HasPerson(name); {
	case is && !was:
		after["administrator"] = "added"
	case was && !is:
		after["administrator"] = "removed"
	}
}

// auditTerm writes to the audit log that this node became master. The returned function logs that the
// node has stopped being master.
func (l *Leader) auditTerm() (end func()) {
	term := fmt.Sprintf("term %d", l.cfg.Raft.Term())
	l.cfg.Audit.Write(audit.Event{Act: audit.MasterBegan, Op: term})
	return func() { l.cfg.Audit.Write(audit.Event{Act: audit.MasterEnded, Op: term}) }
}
