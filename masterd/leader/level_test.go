package leader

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// TestLevelIsThatOfTheOldestDaemon: it rises when the last daemon that counts is
// upgraded, and not before; a node that does not answer holds it back, one that
// is offline does not.
func TestLevelIsThatOfTheOldestDaemon(t *testing.T) {
	const previous = cluster.MinFeatureLevel
	for _, c := range []struct {
		name    string
		levels  map[string]int // of a daemon; the others know the newest
		offline bool           // node 3
		want    int
	}{
		{"all upgraded", nil, false, cluster.FeatureLevel},
		{"a noded of the previous release", map[string]int{"3 noded": previous}, false, previous},
		{"a masterd of the previous release", map[string]int{"2 masterd": previous}, false, previous},
		{"a noded that is too old", map[string]int{"3 noded": 1}, false, previous},
		{"a masterd that does not answer", map[string]int{"2 masterd": 0}, false, previous},
		{"a node that does not answer", map[string]int{"3 noded": 0}, false, previous},
		{"an offline node of the first release", map[string]int{"3 noded": 1}, true, cluster.FeatureLevel},
		{"masterd of a node that is no candidate", map[string]int{"3 masterd": 1}, false, cluster.FeatureLevel},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				lab := labOf(t, 2, 120)
				lab.Promote(2) // and node 3 is no candidate
				if c.offline {
					lab.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(3), Flags: &state.FlagPatch{Offline: new(true)}})
				}
				r := newReign(t, lab)
				r.levels = func(node cluster.NodeID, d rpc.Daemon) int {
					if level, ok := c.levels[fmt.Sprintf("%d %s", node[7], d)]; ok {
						return level
					}
					return cluster.FeatureLevel
				}
				r.world.up(members(1, 3)...)
				r.lead()
				time.Sleep(3 * levelPause)
				if got := r.l.cfg.Raft.State().FeatureLevel; got != c.want {
					t.Errorf("level %d, want %d", got, c.want)
				}
			})
		})
	}
}

// thirdNode is what noded on node 3 says about feature levels. All other daemons know the newest.
type thirdNode struct {
	mu    sync.Mutex
	reply rpc.VersionReply // zero: it does not answer
}

func (n *thirdNode) set(v rpc.VersionReply) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.reply = v
}

func (n *thirdNode) answer(to rpc.Target) (rpc.VersionReply, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case to.Node != statetest.ID(3):
		return rpc.VersionReply{Features: cluster.FeatureLevel}, nil
	case n.reply.Features == 0:
		return n.reply, errors.New("no answer")
	}
	return n.reply, nil
}

func TestHoldOfTheLevel(t *testing.T) {
	var (
		silent   = rpc.VersionReply{}
		holding  = rpc.VersionReply{Features: cluster.FeatureLevel, HoldsLevel: true}
		upgraded = rpc.VersionReply{Features: cluster.FeatureLevel}
		earlier  = rpc.VersionReply{Features: 6}
	)
	for _, c := range []struct {
		name            string
		offline, tagged bool // the tag is from an earlier master
		says            []rpc.VersionReply
		held            bool
	}{
		{"it has the file", false, false, []rpc.VersionReply{holding}, true},
		{"the file is removed", false, false, []rpc.VersionReply{holding, upgraded}, false},
		{"offline", true, false, []rpc.VersionReply{holding}, true},
		{"offline, and then dead", true, false, []rpc.VersionReply{holding, silent}, true},
		{"offline and dead before this master", true, true, []rpc.VersionReply{silent}, true},
		{"offline and rolled back", true, true, []rpc.VersionReply{earlier}, true},
		{"offline, and the file is removed", true, true, []rpc.VersionReply{silent, upgraded}, false},
		{"offline and dead, without the file", true, false, []rpc.VersionReply{silent}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				lab := labOf(t, 2, 120)
				change := state.NodeChange{Node: statetest.ID(3), Flags: &state.FlagPatch{Offline: &c.offline}}
				if c.tagged {
					change.AddTags = []string{state.HoldTag}
				}
				lab.Do(state.KindNodeChange, change)
				third := &thirdNode{reply: c.says[0]}
				r := newReign(t, lab)
				r.versions = third.answer
				r.world.up(members(1, 3)...)
				r.lead()
				for _, v := range c.says {
					third.set(v)
					time.Sleep(3 * levelPause)
				}
				st, want := r.l.cfg.Raft.State(), cluster.FeatureLevel
				if c.held {
					want = cluster.MinFeatureLevel
				}
				if named := slices.Contains(st.LevelHolders(), st.Node(statetest.ID(3)).Name); st.FeatureLevel != want || named != c.held {
					t.Errorf("level %d, held by %v; want level %d", st.FeatureLevel, st.LevelHolders(), want)
				}
			})
		})
	}
}

// TestNewNodeIsAskedBeforeTheLevelRises: a node that joins during a round may have the file.
func TestNewNodeIsAskedBeforeTheLevelRises(t *testing.T) {
	st := labOf(t, 2, 120).S
	var answers []levelAnswer
	for _, n := range st.SortedNodes() {
		if level, _ := findAllowedLevel(st, answers); level != 0 {
			t.Errorf("level %d is allowed, although %s was not asked", level, n.Name)
		}
		answers = append(answers, levelAnswer{node: n, maxLevel: cluster.FeatureLevel})
	}
	if level, _ := findAllowedLevel(st, answers); level != cluster.FeatureLevel {
		t.Errorf("all nodes are upgraded, and allow level %d", level)
	}
}
