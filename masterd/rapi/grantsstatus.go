package rapi

import (
	"context"
	"errors"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/task"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// maxAsked is how many nodes are asked at the same time.
const maxAsked = 64

// grantsStatus asks the nodes what their services have, and compares that with the state.
// Only the master may ask them.
func (a *api) grantsStatus(r *http.Request) (any, error) {
	reporter, ok := a.b.(GrantsReporter)
	if !ok {
		return nil, cluster.Errorf(cluster.CodeUnavailable, "this daemon cannot ask the nodes for their grants")
	}
	if err := a.b.Ready(); err != nil {
		return nil, err
	}
	s, err := a.b.State()
	if err != nil {
		return nil, err
	}
	nodes, err := findAll(s, r.URL.Query()["node"])
	if err != nil {
		return nil, err
	}
	nodes = slices.DeleteFunc(nodes, func(n *state.Node) bool { return n.Flags.Offline }) // they get nothing
	withheld := map[string][]string{}
	for _, p := range unconfirmed(s, a.now()).Nodes {
		withheld[p.Node] = slices.Concat(p.Added, p.Changed)
	}
	out := wire.GrantsStatus{Nodes: make([]wire.NodeGrants, len(nodes))}
	eachNode(nodes, func(i int, n *state.Node) {
		out.Nodes[i] = askGrants(r.Context(), reporter, s, n)
		out.Nodes[i].Withheld = append([]string{}, withheld[string(n.Name)]...)
	})
	return out, nil
}

// eachNode calls do for all nodes, for several at once.
func eachNode(nodes []*state.Node, do func(int, *state.Node)) {
	var all task.Fanout
	slots := make(chan struct{}, maxAsked)
	for i, n := range nodes {
		slots <- struct{}{}
		all.Go(func() {
			defer func() { <-slots }()
			do(i, n)
		})
	}
	all.Wait()
}

func askGrants(ctx context.Context, from GrantsReporter, s *state.State, n *state.Node) wire.NodeGrants {
	out := wire.NodeGrants{Node: string(n.Name), Ends: known(lastEnd(n)), Held: !n.HeldGrants.IsZero(), Grants: []wire.GrantState{}, Reloads: []wire.GrantReload{}}
	report, err := from.GrantsReport(ctx, n.UUID)
	if err != nil {
		out.Error = strings.TrimPrefix(err.Error(), out.Node+": ")
		var dial *net.OpError
		switch {
		case errors.As(err, &dial): // without all of its addresses
			out.Error = "it does not answer: " + dial.Err.Error()
		case cluster.CodeOf(err) == cluster.CodeNotFound:
			out.Error = "its release knows no grants; upgrade it"
		case errors.Is(err, context.DeadlineExceeded):
			out.Error = "it does not answer"
		}
		return out
	}
	for _, u := range report.Units {
		out.Reloads = append(out.Reloads, wire.GrantReload(u))
	}
	out.Grants = append(out.Grants, compareGrants(s, n, &report)...)
	return out
}

// lastEnd returns when the last certificate for services ends that a node got.
func lastEnd(n *state.Node) (last time.Time) {
	if n.Issued == nil {
		return last
	}
	for _, span := range n.Issued.Live {
		if span.Until.After(last) {
			last = span.Until
		}
	}
	return last
}

// compareGrants says of each grant of a node whether the node has it.
func compareGrants(s *state.State, n *state.Node, report *rpc.GrantsReport) (out []wire.GrantState) {
	list, entry := s.GrantsOf(n.UUID), s.Roster().Node(n.UUID)
	// A problem with one grant keeps the node from following the whole list. Then the report says
	// of each other grant whether it is outdated.
	follows := entry != nil && (report.List == entry.Grants ||
		slices.ContainsFunc(report.Grants, func(g rpc.GrantReport) bool { return g.Problem != "" }))
	trusts := report.Trust == s.Roster().Settings().Grants
	left := slices.Clone(report.Grants)
	for _, item := range list.Items {
		i := slices.IndexFunc(left, func(g rpc.GrantReport) bool { return g.Name == item.Name })
		g := rpc.GrantReport{Name: item.Name, Missing: true}
		if i >= 0 {
			g = left[i]
			left = slices.Delete(left, i, i+1)
		}
		if g.Missing && item.Certificate == nil && item.Value.IsZero() {
			g.Problem = "it has no value yet: " + setCommand(item.Secret, item.File)
		}
		out = append(out, stateOf(item, &g, follows, trusts))
	}
	for i := range left { // the node still has what it should no longer have
		if left[i].Missing || !n.HeldGrants.IsZero() {
			continue
		}
		g := described(&left[i], wire.GrantOutdated)
		g.Problem = "the node should no longer have it"
		out = append(out, g)
	}
	return out
}

// setCommand returns the command that stores a secret or else a file.
func setCommand(secret, file string) string {
	if secret != "" {
		return "gnt-cluster secret set " + secret + " <FILE"
	}
	return "gnt-cluster file set " + file + " <FILE"
}

// stateOf compares one grant with what the node says of it. follows and trusts tell whether
// the node's files belong to the present grants, and to the present lists of revoked
// certificates.
func stateOf(item *grants.Item, g *rpc.GrantReport, follows, trusts bool) wire.GrantState {
	switch {
	case g.Missing:
		return described(g, wire.GrantMissing)
	case g.Problem != "":
		return described(g, wire.GrantProblem)
	case g.Outdated || !follows:
		return described(g, wire.GrantOutdated)
	case item.Certificate != nil && !trusts:
		out := described(g, wire.GrantOutdated)
		out.Problem = "the node does not have the newest list of revoked certificates"
		return out
	}
	return described(g, wire.GrantOK)
}

func described(g *rpc.GrantReport, status string) wire.GrantState {
	return wire.GrantState{Name: g.Name, Status: status, Ends: known(g.Ends), Renews: known(g.Renews), Serial: g.Serial, Problem: g.Problem}
}

// findAll returns the nodes with these names; none: all.
func findAll(s *state.State, refs []string) ([]*state.Node, error) {
	if len(refs) == 0 {
		return s.SortedNodes(), nil
	}
	var out []*state.Node
	for _, ref := range refs {
		n := s.Find(ref)
		if n == nil {
			return nil, cluster.Errorf(cluster.CodeNotFound, "Node '%.253s' not known", ref)
		}
		if !slices.Contains(out, n) {
			out = append(out, n)
		}
	}
	return out, nil
}
