package leader

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// daemons holds the version replies of daemons, by keys such as "2 masterd". A zero reply stands for
// silence. A daemon without an entry runs this release.
type daemons struct {
	mu      sync.Mutex
	replies map[string]rpc.VersionReply
}

var (
	silentDaemon = rpc.VersionReply{}
	oldDaemon    = rpc.VersionReply{Software: "0.9.0", Features: cluster.MinFeatureLevel - 1}
	// holdingNoded is the previous release with the file hold-feature-level.
	holdingNoded = rpc.VersionReply{Features: cluster.MinFeatureLevel, HoldsLevel: true}
)

func (d *daemons) answer(to rpc.Target) (rpc.VersionReply, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	v, isListed := d.replies[fmt.Sprintf("%d %s", to.Node[7], to.Daemon)]
	switch {
	case !isListed:
		return rpc.VersionReply{Features: cluster.FeatureLevel}, nil
	case v == silentDaemon:
		return v, errors.New("no answer")
	}
	return v, nil
}

func (d *daemons) upgradeAll() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.replies = nil
}

// TestParkedMasterRaisesWhenItIsSafe: node 2 is a candidate, and node 3 a regular node.
func TestParkedMasterRaisesWhenItIsSafe(t *testing.T) {
	const least, newest = cluster.MinFeatureLevel, cluster.FeatureLevel
	type replies = map[string]rpc.VersionReply
	for _, c := range []struct {
		name                     string
		replies                  replies
		offline, tagged, evicted bool // of node 3
		want                     int  // 1: the master stays parked
		says                     string
	}{
		{name: "all upgraded", want: newest},
		{name: "a silent node", replies: replies{"3 noded": silentDaemon}, want: least},
		{name: "a silent node with the hold tag", replies: replies{"3 noded": silentDaemon}, tagged: true, want: least},
		{name: "a silent offline node with the hold tag", replies: replies{"3 noded": silentDaemon}, offline: true, tagged: true, want: least},
		{name: "a locked candidate", replies: replies{"2 masterd": silentDaemon}, want: least},
		{name: "an old offline node", replies: replies{"3 noded": oldDaemon}, offline: true, want: newest},
		{name: "a hold on an evicted node", replies: replies{"3 noded": holdingNoded}, evicted: true, want: least},
		{name: "a hold", replies: replies{"3 noded": holdingNoded}, want: 1, says: "on node3.lab.test: rm " + holdFile},
		{name: "a hold on an offline node", replies: replies{"3 noded": holdingNoded}, offline: true, want: 1, says: "exists on node3"},
		{name: "an old noded", replies: replies{"3 noded": oldDaemon}, want: 1, says: "too old on node3"},
		{name: "an old masterd", replies: replies{"2 masterd": oldDaemon}, want: 1, says: "too old on node2"},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				lab := labOf(t, 2, 120)
				lab.Promote(2)
				change := state.NodeChange{Node: statetest.ID(3), Flags: &state.FlagPatch{Offline: &c.offline}}
				if c.tagged {
					change.AddTags = []string{state.HoldTag}
				}
				lab.Do(state.KindNodeChange, change)

				r, world := newReignAtAnyLevel(t, lab), &daemons{replies: c.replies}
				r.versions = world.answer
				r.l.cfg.Evicted = func(id cluster.NodeID) bool { return c.evicted && id == statetest.ID(3) }
				var runsJobs atomic.Bool
				r.l.work = func(ctx context.Context) error {
					runsJobs.Store(true)
					<-ctx.Done()
					return context.Cause(ctx)
				}
				r.world.up(members(1, 3)...)
				r.lead()

				// The first request already gets the final answer.
				drain := state.ClusterChange{QueueDrained: new(true)}
				_, _, err := r.l.Change(t.Context(), state.KindClusterChange, drain, state.Meta{Actor: "root"})
				isParked := c.want == 1
				if text := fmt.Sprint(err, cluster.HintOf(err)); (err != nil) != isParked || !strings.Contains(text, c.says) {
					t.Errorf("the change ends with %q, want %q in it", text, c.says)
				}

				time.Sleep(3 * levelPause)
				if got := r.l.cfg.Raft.State().FeatureLevel; got != c.want || runsJobs.Load() == isParked {
					t.Errorf("level %d, want %d; jobs run: %t", got, c.want, runsJobs.Load())
				}

				world.upgradeAll()
				time.Sleep(2 * levelPause)
				if got := r.l.cfg.Raft.State().FeatureLevel; got != newest || !runsJobs.Load() {
					t.Errorf("level %d without the obstacle; jobs run: %t", got, runsJobs.Load())
				}
			})
		})
	}
}

// TestRaiseNeedsUpgradedMajority: a silent voter may be an old one, which stops when it gets the raise.
func TestRaiseNeedsUpgradedMajority(t *testing.T) {
	st := labOf(t, 4, 120).S
	for _, c := range []struct{ voters, upgraded, obstacles int }{{1, 1, 0}, {2, 1, 1}, {3, 1, 1}, {3, 2, 0}, {4, 2, 1}, {5, 3, 0}} {
		var answers []levelAnswer
		for _, id := range members(2, 5) {
			answers = append(answers, levelAnswer{node: st.Node(id), daemon: rpc.Noded, maxLevel: cluster.FeatureLevel})
		}
		for _, id := range members(2, c.upgraded) {
			answers = append(answers, levelAnswer{node: st.Node(id), daemon: rpc.Masterd, maxLevel: cluster.MinFeatureLevel})
		}
		if got := findObstacles(st, statetest.ID(1), members(1, c.voters), answers); len(got.causes) != c.obstacles {
			t.Errorf("%d of %d voters are upgraded: got the obstacles %q", c.upgraded, c.voters, got.causes)
		}
	}
}
