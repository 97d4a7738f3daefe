package grantops

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/masterd/internal/engine"
	"rolekey/masterd/internal/restarts"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// Limits of waiting until the services of a node follow the map. A node that tried and failed
// gets less time, and one that is offline may not answer at all. One that has used up its time
// in this job gets no more. While another job waits, nobody waits long for new certificates: the
// next job may take a role from the very node that is slow.
const (
	servicesLimit   = 10 * time.Second
	ServicesFailed  = 2 * time.Second
	servicesOffline = time.Second
	servicesRound   = 2 * time.Second // that one call waits
	servicesAnswer  = 3 * time.Second // that the answer may take after that
)

// servicesWait asks nodes whether their services have what the roster says.
type servicesWait struct {
	*engine.Run
	full  bool // new certificates must be in use, too, not only revocations and removals
	limit time.Duration

	missed  map[cluster.NodeID][]string          // why a node does not follow; empty: it does not answer
	reports map[cluster.NodeID]*rpc.GrantsReport // of nodes that answered
}

// newServicesWait prepares a servicesWait.
func newServicesWait(r *engine.Run, full bool, limit time.Duration) *servicesWait {
	return &servicesWait{Run: r, full: full, limit: limit, missed: map[cluster.NodeID][]string{}, reports: map[cluster.NodeID]*rpc.GrantsReport{}}
}

// awaitNodes waits for many nodes at once, except for those that did not answer when they got the map.
func (g *servicesWait) awaitNodes(ctx context.Context, nodes []*state.Node) {
	type outcome struct {
		report *rpc.GrantsReport
		why    []string
		ok     bool
	}

	var asked []*state.Node
	for _, n := range nodes {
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

// awaitNode waits until a node follows. If it stops waiting before that, it returns why; nothing if
// the node does not answer.
func (g *servicesWait) awaitNode(ctx context.Context, n *state.Node) (report *rpc.GrantsReport, why []string, ok bool) {
	limit := g.limit
	if n.Flags.Offline || slices.Contains(g.Late, n.UUID) {
		limit = min(limit, slack.Add(servicesOffline))
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	began := time.Now()
	for pause := engine.FollowBackoff.First; ; pause = engine.FollowBackoff.Next(pause) {
		s := g.State() // the newest one, which the node follows, too
		want := MakeSettleRequest(s, n.UUID)
		want.Full = g.full
		want.WaitMS = min(servicesRound, max(limit-time.Since(began), 0)/2).Milliseconds() // the answer needs time, too

		asking, cancel := context.WithTimeout(ctx, servicesRound+servicesAnswer)
		reply, err := g.Master.GrantsSettle(asking, n.UUID, want)
		cancel()
		switch {
		case err != nil && ctx.Err() != nil: // the time is over: the last answer stands
			return report, why, false
		case err != nil && !engine.IsNotReady(err):
			return report, nil, false
		}

		failed := false
		if err == nil {
			report = &reply
			why, failed = listProblems(want, FindList(s, n.UUID), reply)
			if len(why) == 0 {
				return report, nil, true
			}
		} else {
			why = []string{"it does not have the newest map yet"}
		}

		if ((failed || (g.full && g.AreOthersWaiting())) && time.Since(began) >= ServicesFailed) || task.Pause(ctx, pause) != nil {
			return report, why, false
		}
	}
}

// MakeSettleRequest returns what the roster says about the services of a node.
func MakeSettleRequest(s *state.State, id cluster.NodeID) (want rpc.GrantsSettleRequest) {
	roster := s.Roster()
	if set := roster.Settings(); set != nil {
		want.Trust = set.Grants
	}
	if n := roster.Node(id); n != nil {
		want.List = n.Grants
	}
	return want
}

// FindList returns what a node gets; nil if the master does not know it.
func FindList(s *state.State, id cluster.NodeID) *grants.List {
	if n := s.Node(id); n != nil && !n.HeldGrants.IsZero() {
		return nil
	}
	return s.GrantsOf(id)
}

// listProblems returns in which ways the services of a node do not follow. failed tells that the
// node has tried all of them and could not. list is nil if the master does not know what the
// node gets: after a recovery, the node keeps what it has.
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
		case u.Manual, isRestartWaiting(u), restarts.HasDied(&r, u.Unit): // reportManual and reportUnits say that
		case restarts.IsPending(u):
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

// judgeGrant returns what is wrong with one grant; "" if nothing is that matters.
func judgeGrant(full bool, list *grants.List, g rpc.GrantReport) string {
	if list == nil {
		return ""
	}
	item := list.Item(g.Name)
	switch {
	case item == nil && g.Cause == rpc.GrantCauseFiles: // of an earlier list; lacking says that
		return ""
	case item == nil:
		return fmt.Sprintf("files of grant %s, which it does not get any more, are still there", g.Name)
	case !full || item.LacksValue(): // valueless says that
		return ""
	case g.Missing:
		return fmt.Sprintf("it does not have grant %s", g.Name)
	case g.Outdated:
		return fmt.Sprintf("its files of grant %s are outdated", g.Name)
	}
	return ""
}
