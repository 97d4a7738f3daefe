package jobs

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/masterd/engine"
	"rolekey/masterd/ops"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
)

// Error classes from Ganeti that this package needs in addition to the ones in package roles.
const (
	alreadyExists roles.Class = "already_exists"
	notUnique     roles.Class = "resource_not_unique"
	environment   roles.Class = "environment_error"
)

// renameNode changes a node's name in the candidate map and the roster. All other uses of the name are
// derived from these two documents. The node renews its own certificates when it sees the new name.
func renameNode(ctx context.Context, r *engine.Run, op ops.NodeRenameRequest) (json.RawMessage, error) {
	s := r.State()
	n, err := roles.Find(s, op.Node)
	if err != nil {
		return nil, err
	}

	name, err := cluster.ParseName(op.NewName)
	switch {
	case err != nil:
		return nil, ops.Prereq(roles.WrongInput, "%v", err)
	case name == n.Name:
		return json.Marshal([][2]string{})
	case s.NodeByName(name) != nil:
		return nil, ops.Prereq(alreadyExists, "Node %s is already in the configuration", name)
	}

	for _, rec := range s.LiveJoinTokens(r.Now()) {
		if rec.Name == name && rec.Node != n.UUID {
			p := ops.Prereq(roles.WrongState, "There is a join token for %s", name)
			p.Hint = "revoke it first: gnt-node tokens revoke " + rec.ID.String()
			return nil, p
		}
	}

	warnOfGrantsByName(r, n, name)
	return commitAddress(ctx, r, n, state.NodeAddress{Node: n.UUID, Name: &name}, [][2]string{{"name", string(name)}})
}

// setAddress handles an opcode.NodeSetParams request that changes a node's addresses or SSH port. It
// refuses a request that also changes the node's role, because the two changes are separate entries in
// the raft log.
func setAddress(ctx context.Context, r *engine.Run, op ops.NodeModifyRequest) (json.RawMessage, error) {
	for _, f := range []*bool{op.MasterCandidate, op.Drained, op.Offline, op.MasterCapable, op.VMCapable} {
		if f != nil {
			return nil, ops.Prereq(roles.WrongInput, "Please change addresses and roles of a node in two steps")
		}
	}

	n, err := roles.Find(r.State(), op.Node)
	if err != nil {
		return nil, err
	}

	change := state.NodeAddress{Node: n.UUID}
	results := [][2]string{}
	addrs, err := op.ResolveAddresses(n)
	if err != nil {
		return nil, err
	}
	if !slices.Equal(addrs, n.Addresses) {
		change.Addresses = addrs
		results = append(results, describeAddresses(n.Addresses, addrs)...)
		if err := checkAddresses(ctx, r, n, addrs, op.Force); err != nil {
			return nil, err
		}
		warnOfLostAddresses(r, n, addrs)
	}

	port, err := op.ParseSSHPort()
	if err != nil {
		return nil, err
	}
	if port != 0 && port != n.Ports.SSH {
		ports := n.Ports
		ports.SSH = port
		change.Ports = &ports
		results = append(results, [2]string{"ndparams/ssh_port", fmt.Sprint(port)})
	}

	if len(results) == 0 {
		return json.Marshal(results)
	}
	return commitAddress(ctx, r, n, change, results)
}

// describeAddresses returns the name-value pairs that report an address change in the job's result. It
// uses Ganeti's field names for the primary and the secondary address.
func describeAddresses(old, now []netip.Addr) [][2]string {
	out := [][2]string{}
	if old[0] != now[0] {
		out = append(out, [2]string{"primary_ip", now[0].String()})
	}
	if pickSecondary(old) != pickSecondary(now) {
		out = append(out, [2]string{"secondary_ip", pickSecondary(now).String()})
	}
	if len(out) == 0 || max(len(old), len(now)) > 2 {
		out = append(out, [2]string{"addresses", joinAddrs(now)})
	}
	return out
}

func pickSecondary(addrs []netip.Addr) netip.Addr {
	if len(addrs) > 1 {
		return addrs[1]
	}
	return addrs[0]
}

func joinAddrs(addrs []netip.Addr) string {
	text := make([]string, len(addrs))
	for i, a := range addrs {
		text[i] = a.String()
	}
	return strings.Join(text, ", ")
}

// checkAddresses returns an error if other nodes would not reach node n at addrs. Unless force is set
// or n is offline, it connects to each new address and checks that the server there has the key that
// the roster lists for n.
func checkAddresses(ctx context.Context, r *engine.Run, n *state.Node, addrs []netip.Addr, force bool) error {
	// A cluster that runs on a single machine uses loopback addresses, so a node that already has one
	// may get other local addresses.
	local := slices.ContainsFunc(n.Addresses, netip.Addr.IsLoopback)
	for _, a := range addrs {
		if (a.IsLoopback() || a.IsLinkLocalUnicast()) && !local {
			return ops.Prereq(roles.WrongInput, "Node %s cannot have address %s: other nodes do not reach it there", n.Name, a)
		}
		for _, other := range r.State().SortedNodes() {
			if other.UUID != n.UUID && slices.Contains(other.Addresses, a) {
				return ops.Prereq(notUnique, "New node ip address(es) conflict with existing node %s", other.Name)
			}
		}
	}

	if force || n.Flags.Offline {
		return nil
	}
	for _, a := range addrs {
		if slices.Contains(n.Addresses, a) {
			continue
		}
		if err := r.Master.AnswersAt(ctx, n.UUID, a); err != nil {
			p := ops.Prereq(environment, "Node %s does not answer at %s: %v", n.Name, a, err)
			p.Hint = "if the machine lacks the address, first add it beside the present one; otherwise check the firewalls; --force skips this check"
			return p
		}
	}
	return nil
}

// commitAddress commits a node's new addresses, ports or name.
func commitAddress(ctx context.Context, r *engine.Run, n *state.Node, change state.NodeAddress, results [][2]string) (json.RawMessage, error) {
	if r.DryRun {
		if err := r.CheckCommand(state.KindNodeAddress, change); err != nil {
			return nil, ops.AsPrereq(err)
		}
		for _, res := range results {
			r.LogDryRun(fmt.Sprintf("set %s of node %s to %s", res[0], n.Name, res[1]))
		}

		next := r.SimulateCommand(state.KindNodeAddress, change)
		dryRunNarrowed(r, next)
		if change.Name != nil { // a grant may select the node by its name
			previewKnownKeys(r, next, n)
		}
		return json.Marshal(results)
	}

	if err := r.PrepareCommit(ctx, n, false); err != nil {
		return nil, err
	}

	left := &engine.Checkpoint{Op: r.Index, Node: *n, Results: results, Steps: []roles.Step{engine.MakePostStep(n.UUID)}}
	result, err := r.Commit(ctx, left, func(u *state.JobUpdate) (string, any) {
		change.Job = u
		return state.KindNodeAddress, change
	})
	if err != nil {
		return nil, ops.AsPrereq(err)
	}
	return result, nil
}
