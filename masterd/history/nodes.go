package history

import (
	"net/netip"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/masterd/ops"
	"rolekey/masterd/state"
	"rolekey/sshkeys"
)

// describeNodeChange fills in e for a command that affects one node: it sets the node's name and the
// fields that changed. It does nothing for other commands.
func describeNodeChange(e *audit.Event, c ops.Commit) {
	id := c.Result.Node
	switch b := c.Body.(type) {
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

	e.Target = string(c.Before.NameOf(id))
	if e.Target == "" {
		e.Target = string(c.After.NameOf(id))
	}
	e.Before, e.After = ops.DiffFields(describeNode(c.Before, id), describeNode(c.After, id))
	ops.DiffList(e, "tags", listTags(c.Before, id), listTags(c.After, id))
}

func listTags(s *state.State, id cluster.NodeID) []string {
	if n := s.Node(id); n != nil {
		return n.Tags
	}
	return nil
}

// auditedNode holds the properties of a node that the audit log records as whole values.
type auditedNode struct {
	Role string `json:"role"`
	cluster.Flags
	Voter       bool          `json:"voter"`
	Name        cluster.Name  `json:"name"`
	Addresses   []netip.Addr  `json:"addresses"`
	Ports       cluster.Ports `json:"ports"`
	Incarnation uint64        `json:"incarnation"`
	HostKeys    string        `json:"host_keys"` // fingerprints of the SSH host keys; sshd's port is in Ports
	Pending     string        `json:"pending_host_keys,omitempty"`
	PendingPort uint16        `json:"pending_ssh_port,omitempty"`

	Isolation state.Isolation `json:"isolation,omitempty"`
	WasScoped bool            `json:"was_scoped,omitempty"`
	Held      bool            `json:"held,omitempty"` // the sync with Ganeti must not promote the node
}

// describeNode returns nil if s has no such node.
func describeNode(s *state.State, id cluster.NodeID) *auditedNode {
	n := s.Node(id)
	if n == nil {
		return nil
	}

	out := auditedNode{
		n.Flags.Role(s.Master == id).String(), n.Flags, n.Voter, n.Name, n.Addresses, n.Ports, n.Incarnation,
		joinFingerprints(n.HostKeys), "", 0, n.Isolation, n.WasScoped, n.Ganeti.Held,
	}
	if p := n.PendingHostKeys; p != nil {
		out.Pending = joinFingerprints(p.Keys)
		out.PendingPort = p.Port
		if p.Rejected {
			out.Pending = "rejected: " + out.Pending
		}
	}
	return &out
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
