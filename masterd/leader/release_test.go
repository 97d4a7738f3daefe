package leader

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/health"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// removePerson adds a person and removes the person again. It returns the nodes that have not confirmed
// the removal.
func (r *reign) removePerson(name string) []state.Unreachable {
	r.t.Helper()
	w := worker{r.l.cfg.Nodes, r.l}
	person := state.Admin{Name: name, SSH: []cluster.SSHKey{statetest.SSHKey(1, name)}}
	if _, err := w.Change(r.t.Context(), state.KindAdmin, state.AdminChange{Name: name, Set: &person}, "root", "add"); err != nil {
		r.t.Fatal(err)
	}
	propagation, err := w.Change(r.t.Context(), state.KindAdmin, state.AdminChange{Name: name}, "root", "remove")
	if err != nil {
		r.t.Fatal(err)
	}
	return propagation.Unreachable
}

// TestTooOldNodeConfirmsNothing: the node is silent when the term begins, returns with an old release,
// and is upgraded.
func TestTooOldNodeConfirmsNothing(t *testing.T) {
	for name, twin := range map[string]*nodedTwin{
		"it acknowledges maps": {},
		"it cannot read maps": {answer: func(rpc.MapDelivery) (rpc.MapAck, error) {
			return rpc.MapAck{}, cluster.Errorf(cluster.CodeUnsupportedFormat, "unknown format")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, old := newReign(t, labOf(t, 2, 120)), statetest.ID(3)
				world := &daemons{replies: map[string]rpc.VersionReply{"3 noded": oldDaemon}}
				r.versions = world.answer
				r.world.up(members(1, 2)...)
				r.lead()
				time.Sleep(time.Minute)

				r.world.mu.Lock()
				r.world.nodes[old] = twin
				r.world.mu.Unlock()
				if err := r.l.CheckRelease(t.Context(), old); cluster.CodeOf(err) != cluster.CodeTooOld {
					t.Errorf("the first call after its return: %v", err)
				}

				time.Sleep(time.Minute)
				missed := r.removePerson("bob")
				if len(missed) != 1 || missed[0].Code != string(cluster.CodeTooOld) || !strings.Contains(missed[0].Answer, "upgrade") {
					t.Errorf("the removal has missed %+v", missed)
				}
				st := r.l.cfg.Raft.State()
				if got := r.version(3); got != st.Head().Version {
					t.Errorf("it was sent map %s, want %s", got, st.Head().Version)
				}
				if got := r.l.AssessHealth(st).ListNodes(health.TooOld); !slices.Equal(got, []cluster.Name{st.NameOf(old)}) {
					t.Errorf("the status calls %v too old", got)
				}
				if list := r.l.Remaining(); !strings.Contains(fmt.Sprint(list), "too old") {
					t.Errorf("the remaining access is %+v", list)
				}

				world.upgradeAll()
				r.world.up(old)
				if missed := r.removePerson("carol"); len(missed) > 0 || r.l.CheckRelease(t.Context(), old) != nil {
					t.Errorf("after the upgrade, a removal has missed %+v", missed)
				}
			})
		})
	}
}

func TestOnlyAnOldLevelIsTooOld(t *testing.T) {
	for _, c := range []struct {
		reply rpc.VersionReply
		want  cluster.Code
	}{
		{holdingNoded, ""},
		{rpc.VersionReply{Features: cluster.MinFeatureLevel}, ""},
		{rpc.VersionReply{Features: cluster.FeatureLevel + 1}, ""},
		{rpc.VersionReply{Features: cluster.MinFeatureLevel - 1, HoldsLevel: true}, cluster.CodeTooOld},
		{rpc.VersionReply{Software: "no level"}, cluster.CodeTooOld},
		{silentDaemon, cluster.CodeInternal},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newReign(t, labOf(t, 1, 120))
			r.versions = (&daemons{replies: map[string]rpc.VersionReply{"2 noded": c.reply}}).answer
			if err := r.l.push.checkAnswer(t.Context(), statetest.ID(2), rpc.MapAck{Enforced: true}, nil); cluster.CodeOf(err) != c.want {
				t.Errorf("%+v: got %v, want the code %q", c.reply, err, c.want)
			}
		})
	}
}

// TestKnownReleaseIsNotAskedAgain: a failed delivery must not make the next acknowledgement depend on a
// second call, which a slow node may miss.
func TestKnownReleaseIsNotAskedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, node := newReign(t, labOf(t, 1, 120)), statetest.ID(2)
		r.versions = (&daemons{replies: map[string]rpc.VersionReply{"2 noded": silentDaemon}}).answer
		ack := rpc.MapAck{Enforced: true, Software: "0.10.0"}
		r.l.push.contacts.noteAnswer(node, ack, r.l.now(), 0)
		r.l.push.contacts.noteFailure(node, errUnanswered, r.l.now())

		if err := r.l.push.checkAnswer(t.Context(), node, ack, nil); err != nil {
			t.Errorf("got %v, want the acknowledgement to count", err)
		}
	})
}
