package leader

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/masterd/signer"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// refusingVoter signs only the requests for which refuse returns nil.
type refusingVoter struct {
	twins
	refuse func(rpc.SignRequest) error
}

func (v refusingVoter) Sign(ctx context.Context, voter cluster.NodeID, req rpc.SignRequest) ([]candmap.Signature, error) {
	if err := v.refuse(req); err != nil {
		return nil, err
	}
	return v.twins.Sign(ctx, voter, req)
}

func (r *reign) refuseSignatures(refuse func(rpc.SignRequest) error) {
	r.l.cfg.Nodes = refusingVoter{twins{r.world, r.keys, r}, refuse}
}

func (r *reign) changeLease(seconds uint32) error {
	change := state.ParamsChange{Params: state.ParamsPatch{LeaseSeconds: &seconds}}
	_, _, err := r.l.Change(r.t.Context(), state.KindParamsChange, change, state.Meta{Actor: "test"})
	return err
}

func TestG7ChangeNeedsAConfirmedClock(t *testing.T) {
	refusal := errors.New("refused")
	for name, c := range map[string]struct {
		age, jump   time.Duration
		answer      error
		isCommitted bool
	}{
		"confirmed recently":            {0, 0, refusal, true},
		"confirmed long ago":            {time.Hour, 0, refusal, false},
		"a jump since":                  {0, time.Hour, refusal, false},
		"confirmed again":               {time.Hour, 0, nil, true},
		"confirmed without a signature": {time.Hour, 0, signer.ErrClockOnly, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			var isRefusing atomic.Bool
			r := newReign(t, labOf(t, 0, 120))
			r.refuseSignatures(func(req rpc.SignRequest) error {
				if isRefusing.Load() && req.PayloadType == candmap.BeaconType {
					return c.answer
				}
				return nil
			})
			r.world.up(statetest.ID(1))
			r.lead()
			synctest.Wait()

			isRefusing.Store(true)
			r.l.clock.mu.Lock()
			r.l.clock.at = r.l.clock.at.Add(-c.age - c.jump)
			r.l.clock.on = r.l.clock.on.Add(-c.age)
			r.l.clock.mu.Unlock()

			err := r.changeLease(240)
			if got := r.l.cfg.Raft.State().Params.LeaseSeconds == 240; got != c.isCommitted || (err == nil) != got {
				t.Errorf("%s: got committed %t, error %v; want committed %t", name, got, err, c.isCommitted)
			}
		})
	}
}

func TestRefusedChangeFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReign(t, labOf(t, 0, 120))
		r.world.up(statetest.ID(1))
		r.lead()

		removal := state.NodeRemove{Node: statetest.ID(1)}
		if _, _, err := r.l.Change(t.Context(), state.KindNodeRemove, removal, state.Meta{Actor: "test"}); err == nil {
			t.Error("the removal of the master: got success, want an error")
		}
	})
}

func TestG3UnsignedMapIsNotPublished(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lab := labOf(t, 0, 60)
		r := newReign(t, lab)
		r.refuseSignatures(func(rpc.SignRequest) error { return errors.New("refused") })
		term, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		r.l.term = term
		want := r.l.getPublishedMap().At()

		_, err := r.l.publishMap(t.Context(), lab.S.Head().Version, "", false, nil)
		if got := r.l.getPublishedMap().At(); got != want || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got map %s, error %v; want map %s and the end of the term", got, err, want)
		}

		r.l.push.drainDeliveries()
		if _, err := r.l.publishMap(t.Context(), lab.S.Head().Version, "", false, nil); !errors.Is(err, errClosing) {
			t.Errorf("after the term: got %v, want %v", err, errClosing)
		}
	})
}

// TestOnlyAShorterLeaseNeedsABeacon: the next regular beacon may come after that lease has ended.
func TestOnlyAShorterLeaseNeedsABeacon(t *testing.T) {
	for seconds, want := range map[uint32]bool{900: true, 3600: false} {
		synctest.Test(t, func(t *testing.T) {
			var hasBeacon atomic.Bool
			r := newReign(t, labOf(t, 0, 1800))
			r.refuseSignatures(func(req rpc.SignRequest) error {
				hasBeacon.Store(req.PayloadType == candmap.BeaconType)
				return nil
			})
			r.world.up(statetest.ID(1))
			r.lead()
			time.Sleep(10 * time.Second)

			err := r.changeLease(seconds)
			time.Sleep(10 * time.Second)
			if got := hasBeacon.Load(); got != want || err != nil {
				t.Errorf("a lease of %d s: got a beacon %t, error %v; want %t, nil", seconds, got, err, want)
			}
		})
	}
}

func TestNodesThatMayBeServing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReign(t, labOf(t, 2, 120))
		r.l.push.contacts.noteAnswer(statetest.ID(3), rpc.MapAck{}, r.l.now(), 0)

		for name, c := range map[string]struct {
			node         int
			incarnation  uint64
			joined, want bool
		}{
			"new":          {2, 1, false, false},
			"joined":       {2, 1, true, true},
			"added again":  {2, 2, false, true},
			"has answered": {3, 1, false, true},
			"removed":      {4, 1, false, true},
		} {
			synctest.Wait()
			if n := r.l.cfg.Raft.State().Node(statetest.ID(c.node)); n != nil {
				n.Joined = c.joined
				n.Incarnation = c.incarnation
			}

			if got := r.l.mayBeServing(statetest.ID(c.node)); got != c.want {
				t.Errorf("%s: got %t, want %t", name, got, c.want)
			}
		}
	})
}

// TestNewVotersWaitForTheBeacon: after a long silence, nodes refuse new voters until they have heard one.
func TestNewVotersWaitForTheBeacon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lab := labOf(t, 2, 120)
		lab.Promote(2)
		lab.Promote(3)
		lab.Do(state.KindSetVoters, state.SetVoters{Voters: members(1, 3)})
		r := newReign(t, lab)
		r.began = r.began.Add(-2 * candmap.TrustPeriod)

		refusal := errors.New("refused")
		r.refuseSignatures(func(req rpc.SignRequest) error {
			if req.PayloadType == candmap.BeaconType {
				return refusal
			}
			return nil
		})
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()

		_, err := r.l.signMaps(ctx, lab.S.Head().Version)
		if got := r.signer.Newest(); got == lab.S.Head().Version || !errors.Is(err, refusal) {
			t.Errorf("got map %s signed, error %v; want the map before the new voters, and %v", got, err, refusal)
		}
	})
}

// TestG7ShorterLeaseNeedsUsableClocks: a recent confirmation does not replace the readings.
func TestG7ShorterLeaseNeedsUsableClocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReign(t, statetest.New(t))
		r.l.term = t.Context()
		defer r.l.push.drainDeliveries()
		r.l.clock.noteConfirmed(r.l.now())
		r.l.cfg.Now = func() time.Time { return time.Unix(0, 0) }

		if err := r.changeLease(30); cluster.CodeOf(err) != cluster.CodeConflict {
			t.Errorf("got %v, want the code %s", err, cluster.CodeConflict)
		}
	})
}

// TestOutdatedMapNeedsNoSignatures: voters may refuse it for ever, which would hold up all later maps.
func TestOutdatedMapNeedsNoSignatures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lab := misdatedLab(t, state.LevelLeaders)
		misdated := lab.S.Head()
		lab.Do(state.KindSetMaster, state.SetMaster{Node: statetest.ID(1), Anew: true})
		r := newReign(t, lab)
		r.refuseSignatures(func(rpc.SignRequest) error { return errors.New("refused") })
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()

		for name, e := range map[string]state.ChainEntry{"published": lab.S.Chain[0], "replaced": misdated} {
			if err := r.l.signMap(ctx, e, nil); err != nil {
				t.Errorf("a %s map: got %v, want success", name, err)
			}
		}
	})
}

func TestDeliveryAfterAnAdmission(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lab := statetest.New(t)
		before := lab.S.Roster()
		lab.Add(2)

		if d := newReign(t, lab).l.buildDelivery(before); len(d.docs) == 0 || len(d.moved) > 0 {
			t.Errorf("got %d roster documents and the moved nodes %v, want some documents and no node", len(d.docs), d.moved)
		}
	})
}
