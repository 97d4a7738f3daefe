package jobs

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/task"
	"rolekey/masterd/state"
	"rolekey/masterd/verify"
	"rolekey/rpc"
)

// Limits of waiting until the services of a node follow the map. A node that tried and failed
// gets less time, and one that is offline may not answer at all. One that has used up its time
// in this job gets no more. While another job waits, nobody waits long for new certificates: the
// next job may take a role from the very node that is slow.
const (
	servicesLimit   = 10 * time.Second
	servicesFailed  = 2 * time.Second
	servicesOffline = time.Second
	servicesRound   = 2 * time.Second // that one call waits
	servicesAnswer  = 3 * time.Second // that the answer may take after that
)

// servicesRoll asks nodes whether their services have what the roster says.
type servicesRoll struct {
	*run
	ask   verify.GrantAsker
	full  bool // new certificates must be in use, too, not only revocations and removals
	limit time.Duration

	mu      sync.Mutex
	missed  map[cluster.NodeID][]string          // why a node does not follow; empty: it does not answer
	reports map[cluster.NodeID]*rpc.GrantsReport // of nodes that answered
}

// services prepares a servicesRoll. It returns nil if this master cannot ask.
func (r *run) services(full bool, limit time.Duration) *servicesRoll {
	ask, ok := r.c.(verify.GrantAsker)
	if !ok {
		return nil
	}
	return &servicesRoll{run: r, ask: ask, full: full, limit: limit, missed: map[cluster.NodeID][]string{}, reports: map[cluster.NodeID]*rpc.GrantsReport{}}
}

// all waits for many nodes at once, except for those that did not answer when they got the map.
func (g *servicesRoll) all(ctx context.Context, nodes []*state.Node) {
	slots := make(chan struct{}, settlesAtOnce)
	var all task.Fanout
	for _, n := range nodes {
		if g.away(n) {
			g.miss(n, nil)
			continue
		}
		slots <- struct{}{}
		all.Go(func() {
			defer func() { <-slots }()
			report, why, ok := g.one(ctx, n)
			if !ok {
				g.miss(n, why)
			}
			g.mu.Lock()
			defer g.mu.Unlock()
			g.reports[n.UUID] = report
		})
	}
	all.Wait()
	for id := range g.missed {
		g.late = append(g.late, id)
	}
}

// othersWait reports whether other jobs are queued.
func (g *servicesRoll) othersWait() bool {
	for j := range g.c.State().ActiveJobs() {
		if j.ID != g.job.ID && !doomed(j) {
			return true
		}
	}
	return false
}

func (g *servicesRoll) miss(n *state.Node, why []string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.missed[n.UUID] = why
}

// one waits until a node follows. If it stops waiting before that, it returns why; nothing if
// the node does not answer.
func (g *servicesRoll) one(ctx context.Context, n *state.Node) (report *rpc.GrantsReport, why []string, ok bool) {
	limit := g.limit
	if n.Flags.Offline || slices.Contains(g.late, n.UUID) {
		limit = min(limit, servicesOffline)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	began := time.Now()
	for pause := followPause; ; pause = min(2*pause, followPauseMax) {
		s := g.c.State() // the newest one, which the node follows, too
		want := servicesWanted(s, n.UUID)
		want.Full, want.WaitMS = g.full, min(servicesRound, limit).Milliseconds()
		asking, cancel := context.WithTimeout(ctx, servicesRound+servicesAnswer)
		reply, err := g.ask.GrantsSettle(asking, n.UUID, want)
		cancel()
		if err != nil && !notYet(err) {
			return report, nil, false
		}
		failed := false
		if err == nil {
			report = &reply
			if why, failed = lacking(want, listOf(s, n.UUID), reply); len(why) == 0 {
				return report, nil, true
			}
		} else {
			why = []string{"it does not have the newest map yet"}
		}
		if (failed || g.full && g.othersWait()) && time.Since(began) >= servicesFailed || wait(ctx, time.After(pause)) != nil {
			return report, why, false
		}
	}
}

// servicesWanted returns what the roster says about the services of a node.
func servicesWanted(s *state.State, id cluster.NodeID) (want rpc.GrantsSettleRequest) {
	roster := s.Roster()
	if set := roster.Settings(); set != nil {
		want.Trust = set.Grants
	}
	if n := roster.Node(id); n != nil {
		want.List = n.Grants
	}
	return want
}

// listOf returns what a node gets; nil if the master does not know it.
func listOf(s *state.State, id cluster.NodeID) *grants.List {
	if n := s.Node(id); n != nil && !n.HeldGrants.IsZero() {
		return nil
	}
	return s.GrantsOf(id)
}

// lacking returns in which ways the services of a node do not follow. failed tells that the
// node has tried all of them and could not. list is nil if the master does not know what the
// node gets: after a recovery, the node keeps what it has.
func lacking(want rpc.GrantsSettleRequest, list *grants.List, r rpc.GrantsReport) (why []string, failed bool) {
	failed = true
	add := func(text, problem string) {
		if failed = failed && problem != ""; problem != "" {
			text += ": " + problem
		}
		why = append(why, strings.ReplaceAll(text, "\n", "; "))
	}
	for _, g := range r.Grants {
		if text := lacks(want.Full, list, g); text != "" {
			add(text, g.Problem)
		}
	}
	for _, u := range r.Units {
		if u.Manual { // tellManual says that
			continue
		}
		add(fmt.Sprintf("unit %s still uses its former files", u.Unit), u.Problem)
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

// lacks returns what is wrong with one grant; "" if nothing is that matters.
func lacks(full bool, list *grants.List, g rpc.GrantReport) string {
	if list == nil {
		return ""
	}
	item := list.Item(g.Name)
	switch {
	case item == nil && g.Cause == rpc.GrantCauseFiles: // of an earlier list; lacking says that
		return ""
	case item == nil:
		return fmt.Sprintf("files of grant %s, which it does not get any more, are still there", g.Name)
	case !full || item.Certificate == nil && item.Value.IsZero(): // valueless says that
		return ""
	case g.Missing:
		return fmt.Sprintf("it does not have grant %s", g.Name)
	case g.Outdated:
		return fmt.Sprintf("its files of grant %s are outdated", g.Name)
	}
	return ""
}
