package ops

import (
	"maps"
	"net/netip"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/input/teamfile"
	"rolekey/masterd/state"
)

// maxAssumedNodes is the maximum number of future nodes that the plan for a team file may assume to
// exist.
const maxAssumedNodes = 4096

// assumedAddress is the placeholder address of a node that a plan only assumes to exist. Without an
// address, the node could not serve as a person's login source.
var assumedAddress = netip.MustParseAddr("192.0.2.1")

// assumeNodes returns a copy of s in which all the named nodes exist. Missing nodes are added as
// placeholders, so that people can be given access to them. The copy is only suitable for planning. If
// the given people's node references resolve the same way without the placeholders, assumeNodes returns
// s itself.
func assumeNodes(s *state.State, names []string, people []teamfile.Person) (*state.State, error) {
	if len(names) > maxAssumedNodes {
		return nil, RefuseInput("A plan can assume %d nodes at most", maxAssumedNodes)
	}

	with := *s
	with.Nodes = maps.Clone(s.Nodes)
	for _, text := range names {
		name, err := cluster.ParseName(text)
		if err != nil {
			return nil, RefuseInput("A node cannot be assumed: %v", err)
		}
		if with.NodeByName(name) == nil {
			n := &state.Node{UUID: cluster.NewUUID(), Name: name, Addresses: []netip.Addr{assumedAddress}, Joined: true, Isolation: state.IsolationComplete}
			with.Nodes[n.UUID] = n
		}
	}

	differs := func(text string) bool {
		ref, ok := strings.CutPrefix(text, state.OriginNode)
		return ok && with.Find(ref) != s.Find(ref)
	}
	if slices.ContainsFunc(people, func(p teamfile.Person) bool { return slices.ContainsFunc(slices.Concat(p.On, p.From), differs) }) {
		return &with, nil
	}
	return s, nil
}

// dropAssumedNodes removes the references to placeholder nodes from the change c, so that c can be
// validated against the real state s. The parameter assumed is the state with the placeholders, as
// returned by assumeNodes.
func dropAssumedNodes(s *state.State, c state.AdminsChange, assumed *state.State) state.AdminsChange {
	keepReal := func(ids []cluster.NodeID) (kept []cluster.NodeID) {
		for _, id := range ids {
			if s.Node(id) != nil || assumed.Node(id) == nil {
				kept = append(kept, id)
			}
		}
		return kept
	}

	for i := range c.Set {
		a := &c.Set[i]
		a.FromNodes = keepReal(a.FromNodes)
		if a.Scope != nil {
			scope := *a.Scope
			scope.Nodes = keepReal(scope.Nodes)
			a.Scope = &scope
		}
	}
	return c
}
