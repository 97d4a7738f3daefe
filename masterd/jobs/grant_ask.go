package jobs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/masterd/engine"
	"rolekey/masterd/health"
	"rolekey/masterd/services/restarts"
	"rolekey/masterd/state"
	"rolekey/masterd/verify"
	"rolekey/rpc"
)

// Timeouts for waiting until a node's services have applied a change. The default is servicesTimeout.
//
// servicesFailed applies if the node has tried to apply the change and failed. It also limits the wait
// for new certificates while another job is queued, because the queued job may revoke the slow node's
// role.
//
// servicesOffline applies to an offline node, which may not respond at all. It also applies if this job
// has already given up waiting for the node once.
const (
	servicesTimeout = 10 * time.Second
	servicesFailed  = 2 * time.Second
	servicesOffline = time.Second
	servicesRound   = 2 * time.Second // how long the node may wait for its services in one call
	servicesAnswer  = 3 * time.Second // extra time after servicesRound for the reply to arrive
)

// servicesWait polls nodes until their services have the grants that the roster specifies, and collects
// the results.
type servicesWait struct {
	*engine.Run
	full  bool // also wait for new certificates, not only for revocations and removals
	limit time.Duration

	missed  map[cluster.NodeID][]string          // problems of each node that is not up to date; empty if it does not respond
	reports map[cluster.NodeID]*rpc.GrantsReport // last report from each node that responded
}

func newServicesWait(r *engine.Run, full bool, limit time.Duration) *servicesWait {
	return &servicesWait{Run: r, full: full, limit: limit, missed: map[cluster.NodeID][]string{}, reports: map[cluster.NodeID]*rpc.GrantsReport{}}
}

// hasConfirmed reports whether an earlier job has proved that n's services are up to date, and nothing
// has contradicted that since.
func (g *servicesWait) hasConfirmed(n *state.Node) bool {
	s := g.State()
	n = s.Node(n.UUID)
	return n != nil && !g.IsAway(n) && g.Master.Rotator().HasConfirmed(s, n)
}

// awaitNodes waits for the services of nodes in parallel, and stores the results in g. Nodes that did
// not respond to the delivery of the map are recorded as missed without being polled.
func (g *servicesWait) awaitNodes(ctx context.Context, nodes []*state.Node) {
	type outcome struct {
		report *rpc.GrantsReport
		why    []string
		ok     bool
	}

	var asked []*state.Node
	for _, n := range nodes {
		g.Master.Rotator().WithdrawConfirmation(n.UUID) // if the wait fails, the next job must ask again
		if g.IsAway(n) {
			g.missed[n.UUID] = nil
		} else {
			asked = append(asked, n)
		}
	}

	outcomes := task.Map(asked, engine.MaxParallelCalls, func(n *state.Node) (o outcome) {
		o.report, o.why, o.ok = g.awaitNode(ctx, n)
		return o
	})

	for i, o := range outcomes {
		g.reports[asked[i].UUID] = o.report
		if !o.ok {
			g.missed[asked[i].UUID] = o.why
		}
	}

	for id := range g.missed {
		g.Late = append(g.Late, id)
	}
}

// awaitNode polls n until its services are up to date, and returns the node's last report. If awaitNode
// gives up, ok is false and the second result lists the problems. That list is empty if the node does
// not respond. A node that is merely too busy to report is asked again until the time limit.
func (g *servicesWait) awaitNode(ctx context.Context, n *state.Node) (report *rpc.GrantsReport, why []string, ok bool) {
	limit := g.limit
	if n.Flags.Offline || slices.Contains(g.Late, n.UUID) {
		limit = min(limit, slack.Add(servicesOffline))
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	began := time.Now()
	for pause := engine.FollowBackoff.First; ; pause = engine.FollowBackoff.Next(pause) {
		s := g.State() // reread the state, because the node also applies newer changes
		want := makeGrantsRequest(s, n.UUID)
		want.Full = g.full
		// Let the node wait for at most half of the remaining time, so that its reply arrives before
		// the timeout.
		want.WaitMS = min(servicesRound, max(limit-time.Since(began), 0)/2).Milliseconds()

		asking, cancel := context.WithTimeout(ctx, servicesRound+servicesAnswer)
		reply, err := g.Master.AwaitGrants(asking, n.UUID, want)
		cancel()

		failed := false
		switch {
		case err != nil && ctx.Err() != nil && len(why) > 0: // timed out: return the result of the previous poll
			return report, why, false
		case errors.Is(err, verify.ErrSlow), cluster.CodeOf(err) == cluster.CodeBusy:
			why = []string{health.SlowText}
		case engine.IsNotReady(err):
			why = []string{"it does not have the newest map yet"}
		case err != nil:
			return report, nil, false
		default:
			report = &reply
			why, failed = listProblems(want, FindList(s, n.UUID), reply)
			if len(why) == 0 {
				g.Master.Rotator().RecordConfirmation(n.UUID, report)
				return report, nil, true
			}
			if names := listWithheld(s, n.UUID); len(names) > 0 && g.full {
				why = append(why, health.WithheldUntilPromotion+": "+strings.Join(names, ", "))
			}
		}

		if ((failed || (g.full && g.AreOthersWaiting())) && time.Since(began) >= servicesFailed) || task.Pause(ctx, pause, nil) != nil {
			return report, why, false
		}
	}
}

// listWithheld returns the grants that node id does not get until it is promoted after a recovery.
func listWithheld(s *state.State, id cluster.NodeID) []string {
	if n := s.Node(id); n != nil {
		return s.ListWithheldUntilPromotion(n)
	}
	return nil
}

// makeGrantsRequest returns the request that asks node id whether its services are up to date. It holds
// the digests of the trust data and of the node's grant list, as published in the roster.
func makeGrantsRequest(s *state.State, id cluster.NodeID) (want rpc.GrantsSettleRequest) {
	roster := s.Roster()
	if set := roster.Settings(); set != nil {
		want.Trust = set.Grants
	}
	if n := roster.Node(id); n != nil {
		want.List = n.Grants
	}
	return want
}

// FindList returns the grants of the given node, or nil if the master does not know them. They are
// unknown while the node keeps its files from before a cluster recovery.
func FindList(s *state.State, id cluster.NodeID) *grants.List {
	if n := s.Node(id); n != nil && !n.HeldGrants.IsZero() {
		return nil
	}
	return s.GrantsOf(id)
}

// listProblems examines a node's report r, and returns the ways in which the node's services are out of
// date. The boolean result is true if every problem is a failed attempt rather than work in progress.
// The given list holds the node's grants, and is nil if they are unknown (see FindList).
func listProblems(want rpc.GrantsSettleRequest, list *grants.List, r rpc.GrantsReport) (why []string, failed bool) {
	failed = true
	add := func(text, problem string) {
		failed = failed && problem != ""
		if problem != "" {
			text += ": " + problem
		}
		why = append(why, strings.ReplaceAll(text, "\n", "; "))
	}

	for _, g := range r.Grants {
		if text := judgeGrant(want.Full, list, g); text != "" {
			add(text, g.Problem)
		}
	}

	for _, u := range r.Units {
		switch {
		case u.Manual, isRestartWaiting(u), restarts.HasDied(&r, u.Unit): // reportManual and reportUnits report these units
		case u.Pending:
			add(fmt.Sprintf("the reload of unit %s has not finished yet", u.Unit), "")
		default:
			add(fmt.Sprintf("unit %s still uses its former files", u.Unit), u.Problem)
		}
	}

	if list != nil {
		for _, unit := range restarts.ListDead(list, &r) {
			why = append(why, restarts.DescribeDeath(&r, unit))
		}
	}

	switch {
	case len(why) > 0:
	case r.Trust != want.Trust:
		add("its services do not have the newest lists of revoked certificates", r.Problem)
	case r.List != want.List:
		add("its services follow an earlier list of grants", r.Problem)
	}
	return why, failed
}

// judgeGrant compares the installed grant g with the list of grants that the node should have. It
// returns a description of the problem, or "" if there is none. Missing and outdated files are reported
// only if full is true.
func judgeGrant(full bool, list *grants.List, g rpc.GrantReport) string {
	if list == nil {
		return ""
	}

	item := list.Item(g.Name)
	switch {
	case item == nil && g.Cause == rpc.GrantCauseFiles:
		// The node still uses an earlier list of grants, which listProblems reports.
		return ""
	case item == nil:
		return fmt.Sprintf("files of grant %s, which it does not get any more, are still there", g.Name)
	case !full || item.LacksValue(): // warnOfMissingValues reports grants whose value is not set
		return ""
	case g.Missing:
		return fmt.Sprintf("it does not have grant %s", g.Name)
	case g.Outdated:
		return fmt.Sprintf("its files of grant %s are outdated", g.Name)
	}
	return ""
}
