package leader

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// TestPanicFailsOneDuty: the master logs it, and does its other work.
func TestPanicFailsOneDuty(t *testing.T) {
	core, logged := observer.New(zap.ErrorLevel)
	l := &Leader{cfg: Config{Log: zap.New(core)}}
	done := false
	l.runEach(t.Context(), func(context.Context) { panic("a bug") }, func(context.Context) { done = true })
	if !done || logged.Len() != 1 {
		t.Errorf("the next duty ran: %t; logged: %v", done, logged.All())
	}
}

// deliveryWatch tells the context of each delivery of a map.
type deliveryWatch struct {
	Nodes
	contexts chan string
}

func (w deliveryWatch) PutMap(ctx context.Context, node cluster.NodeID, d rpc.MapDelivery) (rpc.MapAck, error) {
	w.contexts <- fmt.Sprint(ctx) // this shows its values
	return w.Nodes.PutMap(ctx, node, d)
}

// TestReconcilerNamesTheRequest: a round of the reconciler may fall between a commit and its signatures, or
// between these and the delivery. The nodes then write its delivery to their audit logs.
func TestReconcilerNamesTheRequest(t *testing.T) {
	for _, isSigned := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			const request = "0123456789abcdef"
			r := newReign(t, labOf(t, 1, 120))
			r.world.up(statetest.ID(1), statetest.ID(2))
			r.l.term = t.Context()
			if err := r.l.beginTerm(t.Context()); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			watch := deliveryWatch{r.l.push.call, make(chan string, 10)}
			r.l.push.call = watch
			change := state.ParamsChange{Params: state.ParamsPatch{LeaseSeconds: new(uint32(60))}}
			result, err := r.l.commitCommand(t.Context(), state.KindParamsChange, change, state.Meta{Actor: "test", RequestID: request})
			if err == nil && isSigned {
				_, err = r.l.signMaps(t.Context(), result.Version)
			}
			if err != nil {
				t.Fatal(err)
			}
			r.l.runEach(t.Context(), r.l.publishHead, r.l.updateLagging)
			r.l.push.drainDeliveries()
			if close(watch.contexts); len(watch.contexts) != 2 {
				t.Errorf("signed %v: %d deliveries to 2 nodes", isSigned, len(watch.contexts))
			}
			for text := range watch.contexts {
				if !strings.Contains(text, request) {
					t.Errorf("signed %v: a delivery without the request's ID: %s", isSigned, text)
				}
			}
		})
	}
}

// TestCatchUpIsNotHeldUpByTheDead: many nodes are down, and one comes back.
func TestCatchUpIsNotHeldUpByTheDead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReign(t, labOf(t, 20, 120))
		r.world.up(members(1, 1)...)
		r.lead()
		time.Sleep(time.Minute)
		r.world.up(statetest.ID(21))
		back := time.Now()
		for r.version(21) != r.l.getPublishedMap().At() {
			time.Sleep(10 * time.Millisecond)
			if time.Since(back) > time.Minute {
				t.Fatal("it never catches up")
			}
		}
		if took := time.Since(back); took > 3*pushTimeout {
			t.Errorf("it caught up after %s", took)
		}
	})
}

// TestG7UnpublishedCommitIsPublishedLater: the caller of a change went away
// after the commit.
func TestG7UnpublishedCommitIsPublishedLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReign(t, labOf(t, 1, 120))
		r.world.up(members(1, 2)...)
		r.lead()
		result, err := r.l.cfg.Raft.Propose(t.Context(), state.KindParamsChange,
			state.ParamsChange{Params: state.ParamsPatch{LeaseSeconds: new(uint32(60))}}, state.Meta{Time: candmap.Stamp(r.l.now()), Actor: "test"})
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * reconcilePause)
		if r.version(2) != result.Version {
			t.Errorf("node 2 holds %s, committed is %s", r.version(2), result.Version)
		}
	})
}
