package rapi

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

// afterChange returns the state as a change would leave it, without making the change.
func afterChange(s *state.State, kind string, body any, now time.Time) (*state.State, error) {
	c, err := state.Propose(s, kind, body, state.Meta{Time: now})
	if err != nil {
		return nil, err
	}
	next, res := s.Apply(c, 0, s.MasterTerm)
	if res.Err != nil {
		return nil, res.Err
	}
	return next, nil
}

// planGrants compares what all nodes get in two states.
func planGrants(before, after *state.State) wire.GrantsPlan {
	plan := wire.GrantsPlan{Nodes: []wire.GrantsNodePlan{}, Warnings: []string{}}
	for _, n := range after.SortedNodes() {
		had, gets := before.GrantsOf(n.UUID), after.GrantsOf(n.UUID)
		if had == gets || had.Digest() == gets.Digest() { // lists that do not change are shared
			continue
		}
		added, changed, removed := grants.Diff(had, gets)
		p := wire.GrantsNodePlan{Node: string(n.Name), Added: append([]string{}, added...), Changed: append([]string{}, changed...), Removed: append([]string{}, removed...)}
		if len(p.Added)+len(p.Changed)+len(p.Removed) > 0 {
			plan.Nodes = append(plan.Nodes, p)
		}
	}
	return plan
}

// doubts lists what an administrator may not have meant, or has forgotten.
func doubts(s *state.State, now time.Time) []string {
	out := []string{}
	if s.Grants == nil {
		return out
	}
	all := factsOf(s)
	for i := range s.Grants.Config.Grants {
		g := &s.Grants.Config.Grants[i]
		for _, to := range g.To {
			if why := selectsNobody(s, all, to); why != "" {
				out = append(out, fmt.Sprintf("grant %s: %s", g.Name, why))
			}
		}
	}
	out = append(out, findVariables(s)...)
	for _, p := range unconfirmed(s, now).Nodes {
		out = append(out, fmt.Sprintf("%s was changed over the remote API, and does not get this yet: %s. To give it, run gnt-cluster grants confirm %s",
			p.Node, strings.Join(slices.Concat(p.Added, p.Changed), ", "), p.Node))
	}
	return out
}

// findVariables returns a warning for each grant that replaces what looks like a variable.
func findVariables(s *state.State) (out []string) {
	for _, g := range s.Grants.Config.Grants {
		v := s.Grants.Value(state.ValueFile, g.File)
		if v == nil || g.Verbatim {
			continue
		}
		if found := grants.FindVariable(v.Content.Reveal()[grants.SaltSize:]); found != "" {
			out = append(out, fmt.Sprintf("grant %s: the file %s contains %s, and each node replaces %s by its own. To keep it, add templates = false to the grant",
				g.Name, g.File, found, found[1:]))
		}
	}
	return out
}

// unset lists the grants whose secret or file has no value yet. Jobs say that, too, for the nodes
// that wait for it.
func unset(s *state.State) (out []string) {
	for i := range s.Grants.Config.Grants {
		g := &s.Grants.Config.Grants[i]
		if kind, name := valueOf(g); kind != "" && s.Grants.Value(kind, name) == nil {
			out = append(out, fmt.Sprintf("grant %s: the %s %s has no value yet: %s", g.Name, kind, name, setCommand(g.Secret, g.File)))
		}
	}
	return out
}

func factsOf(s *state.State) []grants.Facts {
	all := make([]grants.Facts, 0, len(s.Nodes))
	for _, n := range s.SortedNodes() {
		all = append(all, grants.FactsOf(n.Name, n.Addresses, n.Flags, n.Tags))
	}
	return all
}

// selectsNobody says why a selector has no effect, or "".
func selectsNobody(s *state.State, all []grants.Facts, to string) string {
	if slices.ContainsFunc(all, func(f grants.Facts) bool { return f.Selects([]string{to}) }) {
		return ""
	}
	node, named := strings.CutPrefix(to, grants.ToNode)
	switch {
	case named && s.Find(node) == nil:
		return "there is no node " + node
	case named:
		return "node " + node + " is offline"
	}
	return to + " selects no node"
}

// unconfirmed returns what nodes would get if root confirmed all of them.
func unconfirmed(s *state.State, now time.Time) wire.GrantsPlan {
	ids := toConfirm(s, nil)
	if len(ids) == 0 {
		return planGrants(s, s)
	}
	next, err := afterChange(s, state.KindGrantsConfirm, state.GrantsConfirm{Nodes: ids}, now)
	if err != nil { // the confirmation itself will say why
		return planGrants(s, s)
	}
	return planGrants(s, next)
}

// toConfirm returns those of the nodes that root has something to confirm of; nil: of all.
func toConfirm(s *state.State, among []*state.Node) (ids []cluster.NodeID) {
	if among == nil {
		among = s.SortedNodes()
	}
	for _, n := range among {
		if n.Confirmed != nil || !n.HeldGrants.IsZero() {
			ids = append(ids, n.UUID)
		}
	}
	return ids
}
