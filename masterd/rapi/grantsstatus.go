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
	"rolekey/internal/finding"
	"rolekey/internal/grants"
	"rolekey/internal/task"
	"rolekey/masterd/internal/ops/directops"
	"rolekey/masterd/internal/restarts"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// getGrantsStatus asks the nodes what their services have, and compares that with the state.
// Only the master may ask them.
func (a *api) getGrantsStatus(r *http.Request) (any, error) {
	reporter, ok := a.b.(GrantsReporter)
	if !ok {
		return nil, errNoGrantsReporter
	}
	if err := a.checkOffice(r); err != nil {
		return nil, err
	}

	s, err := a.b.State()
	if err != nil {
		return nil, err
	}
	nodes, err := directops.FindNodes(s, r.URL.Query()["node"])
	if err != nil {
		return nil, err
	}

	scopes := directops.DescribeWithheldScopes(s, nodes)
	nodes = slices.DeleteFunc(nodes, func(n *state.Node) bool { return n.Flags.Offline }) // they get nothing

	withheld := map[string][]string{}
	for _, p := range directops.PlanUnconfirmed(s, a.now()).Nodes {
		withheld[p.Node] = slices.Concat(p.Added, p.Changed)
	}

	out := wire.GrantsStatus{Nodes: make([]wire.NodeGrants, len(nodes)), Warnings: s.DescribeMissingNodes(), WithheldScopes: scopes}
	out.People = a.describePeopleFor(r, s)

	var background task.Fanout
	if lister, ok := a.b.(RotationLister); ok {
		background.Go(func() { out.Authorities, err = a.describeAuthorities(r.Context(), lister, s) })
	} else {
		out.Warnings = append(out.Warnings, "this daemon cannot list the rotations of authorities")
	}

	task.ForEach(nodes, directops.MaxAsked, func(i int, n *state.Node) {
		out.Nodes[i] = askGrants(r.Context(), reporter, s, n, a.now())
		out.Nodes[i].Withheld = append([]string{}, withheld[string(n.Name)]...)
	})
	background.Wait()
	return out, err
}

func askGrants(ctx context.Context, from GrantsReporter, s *state.State, n *state.Node, now time.Time) wire.NodeGrants {
	out := wire.NodeGrants{
		Node:    string(n.Name),
		Ends:    omitZeroTime(lastEnd(n)),
		Held:    !n.HeldGrants.IsZero(),
		Grants:  []wire.GrantState{},
		Reloads: []wire.GrantReload{},
	}
	out.Suspended = s.IsSuspended(state.ReturnedGrants, out.Node)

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
		out.Error += describeLeftBehind(s, n)
		return out
	}

	for _, u := range report.Units {
		out.Reloads = append(out.Reloads, wire.GrantReload{
			Unit:    u.Unit,
			Since:   u.Since,
			Problem: u.Problem,
			Manual:  u.Manual,
			Pending: restarts.IsPending(u),
			Restart: u.Restart,
			Blocked: u.Blocked,
		})
	}
	out.Grants = append(out.Grants, compareGrants(s, n, &report, now)...)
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
func compareGrants(s *state.State, n *state.Node, report *rpc.GrantsReport, now time.Time) (out []wire.GrantState) {
	list := s.GrantsOf(n.UUID)
	entry := s.Roster().Node(n.UUID)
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

		if g.Missing && item.LacksValue() {
			g.Problem = "it has no value yet: " + directops.FormatSetCommand(item.Secret, item.File)
		}
		g.Outdated = g.Outdated || (!g.Value.IsZero() && g.Value != item.Value) // a held node follows another list
		isCurrent := follows && !g.Outdated && g.Problem == "" && n.HeldGrants.IsZero()
		if err := restarts.CheckDates(s.Grants, item, g.Ends, now); err != nil && isCurrent {
			g.Problem = err.Error()
		}
		out = append(out, addUnit(judgeGrant(item, &g, follows, trusts), s, restarts.Service{Node: n, Item: item, Report: report}))
	}

	for i := range left { // the node still has what it should no longer have
		if left[i].Missing || !n.HeldGrants.IsZero() {
			continue
		}
		g := describeGrant(&left[i], wire.GrantOutdated)
		g.Problem = "the node should no longer have it"
		out = append(out, g)
	}
	return out
}

// addUnit adds what is known of the service that uses a grant.
func addUnit(g wire.GrantState, s *state.State, service restarts.Service) wire.GrantState {
	g.Unit = service.Item.Unit()
	g.LoadedUnknown = g.Unit == ""

	list := service.ListFindings(s.Grants)
	if restarts.HasDied(service.Report, g.Unit) {
		list = append(list, finding.Finding{Severity: finding.Error, Text: restarts.DescribeDeath(service.Report, g.Unit)})
	}

	g.Evidence = service.JudgeEvidence(s.Grants)
	if g.Evidence == grants.EvidenceConfirmed && g.Status != wire.GrantOK {
		g.Evidence = grants.EvidenceUnconfirmed
	}
	if service.NameUnopened(s.Grants, rpc.UnopenedLoading) != "" {
		g.Unconfirmed = "unit " + g.Unit + " may still be loading its files"
	}

	for _, f := range list {
		if f.Severity == finding.OK {
			g.Unconfirmed = strings.TrimPrefix(g.Unconfirmed+"; "+f.Text, "; ")
			continue
		}
		g.Problem = strings.TrimPrefix(g.Problem+"; "+f.Text, "; ")
		if g.Status == wire.GrantOK {
			g.Status = wire.GrantProblem
		}
	}
	return g
}

// describeLeftBehind completes the error of a node that does not say what its services have.
func describeLeftBehind(s *state.State, n *state.Node) (text string) {
	for _, i := range s.GrantsOf(n.UUID).Items {
		if authority, at := restarts.FindLeftBehind(s.Grants, n, i); authority != "" {
			text += "; the rotation of authority " + authority + " cut off its grant " + i.Name + " at " + at.UTC().Format(time.RFC3339)
		}
	}
	return text
}

// judgeGrant compares a grant with the node's report of it. follows is true if the node has
// applied the current grants, and trusts if it has the current revocation lists.
func judgeGrant(item *grants.Item, g *rpc.GrantReport, follows, trusts bool) wire.GrantState {
	switch {
	case g.Missing:
		return describeGrant(g, wire.GrantMissing)
	case g.Problem != "":
		return describeGrant(g, wire.GrantProblem)
	case g.Outdated || !follows:
		return describeGrant(g, wire.GrantOutdated)
	case item.Authority() != "" && !trusts:
		out := describeGrant(g, wire.GrantOutdated)
		out.Problem = "the node does not have the newest list of revoked certificates"
		return out
	}
	return describeGrant(g, wire.GrantOK)
}

func describeGrant(g *rpc.GrantReport, status string) wire.GrantState {
	return wire.GrantState{Name: g.Name, Status: status, Ends: omitZeroTime(g.Ends), Renews: omitZeroTime(g.Renews), Serial: g.Serial, Problem: g.Problem}
}
