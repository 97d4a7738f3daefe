package leader

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/candmap"
	"rolekey/candmap/candmaptest"
	"rolekey/candmap/clocks"
	"rolekey/cluster"
	"rolekey/masterd/stall"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// newIdleReign returns a master whose term lasts a minute, and whose nodes 1 to 3 answer. It runs none
// of its loops, which would make up for a step that a publication leaves out.
func newIdleReign(t *testing.T, lab *statetest.Lab) *reign {
	t.Helper()
	r := newReign(t, lab)
	r.world.up(members(1, 3)...)
	r.l.clock.noteConfirmed(r.l.now())

	term, cancel := context.WithTimeout(t.Context(), time.Minute)
	r.l.term = term
	t.Cleanup(r.l.push.drainDeliveries)
	t.Cleanup(cancel)
	return r
}

func (r *reign) signHead() error {
	_, err := r.l.signMaps(r.l.term, r.l.cfg.Raft.State().Head().Version)
	return err
}

// TestG3OnlyAdmissionsWait: the delivery of an admission must not delay a revocation.
func TestG3OnlyAdmissionsWait(t *testing.T) {
	for kind, wantWaiting := range map[string]int32{state.KindNodeAdmit: 1, state.KindNodeRemove: 0} {
		synctest.Test(t, func(t *testing.T) {
			lab := labOf(t, 1, 120)
			record := lab.Record(3)
			lab.Do(state.KindJoinTokenCreate, state.JoinTokenCreate{Record: record})
			isJoin := statetest.Node(3)
			isJoin.Record = record.ID
			bodies := map[string]any{state.KindNodeAdmit: isJoin, state.KindNodeRemove: state.NodeRemove{Node: statetest.ID(2)}}

			r := newIdleReign(t, lab)
			r.l.publishing <- struct{}{}
			r.l.delivering <- struct{}{}
			ended := make(chan error, 1)
			go func() {
				_, _, err := r.l.Change(t.Context(), kind, bodies[kind], state.Meta{Actor: "test"})
				ended <- err
			}()

			type progress struct {
				signing, waiting int32
				isDelivered      bool
			}
			check := func(when string, signing, waiting int32, isDelivered bool) {
				time.Sleep(time.Second)
				got := progress{r.l.signing.Load(), r.l.joinDeliveries.waiting.Load(), r.version(1).Newer(lab.S.Head().Version)}
				if want := (progress{signing, waiting, isDelivered}); got != want {
					t.Errorf("%s, %s: got signing, waiting and delivered %v, want %v", kind, when, got, want)
				}
			}

			check("while another map is signed", 1, wantWaiting, false)
			<-r.l.publishing
			check("while an admission is delivered", 0, wantWaiting, wantWaiting == 0)
			<-r.l.delivering
			check("afterwards", 0, 0, true)

			if err := <-ended; err != nil {
				t.Errorf("%s: got %v, want success", kind, err)
			}
		})
	}
}

func TestCommandWithoutAMapDeliversNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lab := statetest.New(t)
		r := newIdleReign(t, lab)

		_, _, err := r.l.Change(t.Context(), state.KindJoinTokenCreate, state.JoinTokenCreate{Record: lab.Record(2)}, state.Meta{Actor: "test"})
		if got := r.version(1); !got.IsZero() || err != nil {
			t.Errorf("got map %s delivered, error %v; want neither", got, err)
		}
	})
}

// TestFailedPublicationDeliversNothing: confirmations of the old map would count for the new one.
func TestFailedPublicationDeliversNothing(t *testing.T) {
	for _, isJoin := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			lab := labOf(t, 1, 120)
			r := newIdleReign(t, lab)
			r.l.publishing <- struct{}{}

			o, err := r.l.publishMap(t.Context(), lab.S.Head().Version, "", isJoin, nil)
			if len(o.effective) > 0 || !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("admission %t: got confirmations of %v, error %v; want none and the end of the term", isJoin, o.effective, err)
			}
		})
	}
}

func TestG7PublicationOutlastsItsCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newIdleReign(t, labOf(t, 1, 120))
		r.l.publishing <- struct{}{}
		ctx, cancel := context.WithTimeoutCause(t.Context(), time.Second, &stall.ClockError{})
		defer cancel()

		result, _, err := r.l.Change(ctx, state.KindNodeRemove, state.NodeRemove{Node: statetest.ID(2)}, state.Meta{Actor: "test"})
		if want := "the change is committed"; err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}

		<-r.l.publishing
		time.Sleep(time.Second)
		if got := r.version(1); got != result.Version {
			t.Errorf("got map %s delivered, want %s", got, result.Version)
		}
	})
}

func TestOnlyAMissedChangeNeedsABeacon(t *testing.T) {
	for nodes, want := range map[int]int{3: 0, 4: 1} { // node 4 does not answer
		synctest.Test(t, func(t *testing.T) {
			r := newIdleReign(t, labOf(t, nodes-1, 1800))

			err := r.changeLease(3600)
			if got := len(r.l.beaconWake); got != want || err != nil {
				t.Errorf("%d nodes: got %d requests for a beacon, error %v; want %d, nil", nodes, got, err, want)
			}
		})
	}
}

func TestSigningEndsAtTheVersionOrTheHead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lab := labOf(t, 2, 120)
		r := newIdleReign(t, lab)
		second := lab.S.Chain[1].Version

		for _, c := range []struct{ upTo, want cluster.Version }{
			{second, second},
			{cluster.Version{Epoch: 9}, lab.S.Head().Version},
		} {
			if d, err := r.l.signMaps(r.l.term, c.upTo); d.at != c.want || err != nil {
				t.Errorf("up to %s: got map %s, error %v; want %s, nil", c.upTo, d.at, err, c.want)
			}
		}

		if got := len(r.l.signed); got != 1 {
			t.Errorf("got %d signals for raft's voters to follow, want 1", got)
		}
	})
}

// TestG3FormerLeaseIsRemembered: a node that misses a shorter lease keeps the longer one.
func TestG3FormerLeaseIsRemembered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newIdleReign(t, labOf(t, 0, 1800))
		if err := r.signHead(); err != nil {
			t.Fatal(err)
		}

		time.Sleep(30 * time.Second)
		want := candmap.Stamp(r.l.now()).Add(1800 * time.Second)
		beacon, err := r.l.makeBeacon(t.Context(), beaconTimeout)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := r.l.cfg.Keeper.DeliverBeacon(beacon); err != nil {
			t.Fatal(err)
		}
		r.l.push.contacts = newContactTable() // as if an earlier master had made the beacon

		err = r.changeLease(60)
		if got := r.l.push.contacts.until; !got.Equal(want) || err != nil {
			t.Errorf("got a lease until %s, error %v; want %s, nil", got, err, want)
		}
	})
}

func TestOnlyARefusedTimeReplacesAMap(t *testing.T) {
	for code, want := range map[cluster.Code]bool{cluster.CodeBadFormat: true, cluster.CodeUnavailable: false} {
		synctest.Test(t, func(t *testing.T) {
			const lead = 2 * minCorrection // harmless with this lease, unless a voter refuses it
			lab := labOf(t, 0, 120)
			lab.Do(state.KindFeatureLevel, state.FeatureLevel{Level: clocks.Level})
			lab.Now = lab.Now.Add(lead)
			lab.Add(2)
			lab.Now = lab.Now.Add(-lead)

			r := newIdleReign(t, lab)
			r.refuseSignatures(func(rpc.SignRequest) error { return cluster.Errorf(code, "refused") })

			err := r.l.signMap(r.l.term, lab.S.Head(), nil)
			if got := r.l.cfg.Raft.State().Replaced(lab.S.Head()); got != want || (err == nil) != want {
				t.Errorf("%s: got replaced %t, error %v; want replaced %t", code, got, err, want)
			}
		})
	}
}

// TestVotersOfAReplacedMapMustSign: a node that holds that map accepts no other signatures.
func TestVotersOfAReplacedMapMustSign(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lab := labOf(t, 2, 120)
		lab.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelLeaders})
		lab.Promote(2)
		lab.Promote(3)
		want := lab.S.Head().Version

		lab.Now = lab.Now.Add(time.Hour)
		lab.Do(state.KindSetVoters, state.SetVoters{Voters: members(1, 3)})
		lab.Do(state.KindSetVoters, state.SetVoters{Voters: members(1, 1)})
		lab.Now = lab.Now.Add(-time.Hour)
		lab.Do(state.KindSetMaster, state.SetMaster{Node: statetest.ID(1), Anew: true})

		r := newIdleReign(t, lab) // only node 1 signs
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()

		_, err := r.l.signMaps(ctx, lab.S.Head().Version)
		if got := r.l.getPublishedMap().At(); got != want || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got map %s, error %v; want map %s and a timeout", got, err, want)
		}
	})
}

// TestOldAndNewVotersAreAwaited: node 1 is a majority of only one of the two groups.
func TestOldAndNewVotersAreAwaited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lab := labOf(t, 2, 120)
		lab.Promote(2)
		lab.Promote(3)
		lab.Do(state.KindSetVoters, state.SetVoters{Voters: members(1, 3)})
		withThree := signHeadAs(t, lab, members(1, 2))
		lab.Do(state.KindSetVoters, state.SetVoters{Voters: members(1, 1)})
		r := newIdleReign(t, lab)

		checkWaitsFor := func(group string) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()

			if _, err := r.l.signMaps(ctx, lab.S.Head().Version); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("without the %s voters: got %v, want a timeout", group, err)
			}
		}

		checkWaitsFor("new")
		if err := r.l.keepSigned(t.Context(), withThree); err != nil {
			t.Fatal(err)
		}
		checkWaitsFor("old")
	})
}

// signHeadAs returns the lab's newest map with the signatures of some candidates.
func signHeadAs(t *testing.T, lab *statetest.Lab, signers []cluster.NodeID) candmap.Envelope {
	t.Helper()
	env := candmap.MapEnvelope(lab.S.Head().Payload)
	for _, id := range signers {
		sig, err := candmap.SignMap(signingKey(t, lab.S.Node(id)), env.Payload)
		if err != nil {
			t.Fatal(err)
		}
		env = candmap.Merge(env, sig)
	}
	return env
}

// TestCommittedSignaturesArePublished: the recovery keys sign only once, before the commit. A voter's
// signature stands in for theirs.
func TestCommittedSignaturesArePublished(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lab := labOf(t, 2, 120)
		lab.Promote(2)
		lab.Promote(3)
		lab.Do(state.KindSetVoters, state.SetVoters{Voters: members(1, 3)})
		head := lab.S.Head()
		head.Recovery = signHeadAs(t, lab, members(2, 2)).Signatures
		r := newIdleReign(t, lab)

		err := r.l.signMap(r.l.term, head, nil)
		if got := len(r.l.getPublishedMap().Envelope.Signatures); got != 2 || err != nil {
			t.Errorf("got %d signatures, error %v; want 2, nil", got, err)
		}
	})
}

// TestMapArrivesWhileItIsSigned: another node may deliver what an earlier master has published.
func TestMapArrivesWhileItIsSigned(t *testing.T) {
	for name, c := range map[string]struct {
		lease uint32
		want  error
	}{
		"the same map": {60, nil},
		"a fork":       {90, &cluster.Error{Code: cluster.CodeMapFork}},
	} {
		synctest.Test(t, func(t *testing.T) {
			arriving := signHeadAs(t, labOf(t, 0, c.lease), members(1, 1))
			r := newIdleReign(t, labOf(t, 0, 60))
			r.refuseSignatures(func(rpc.SignRequest) error { return r.l.keepSigned(t.Context(), arriving) })

			if err := r.signHead(); !errors.Is(err, c.want) {
				t.Errorf("%s: got %v, want %v", name, err, c.want)
			}
		})
	}
}

func TestDamagedMapIsNotSigned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lab := labOf(t, 0, 60)
		r := newIdleReign(t, lab)
		damaged := lab.S.Head()
		damaged.Payload = []byte("{")

		for name, maps := range map[string][]state.ChainEntry{"next": {damaged}, "replaced": {lab.S.Head(), damaged}} {
			if err := r.l.signMap(r.l.term, maps[0], maps[1:]); cluster.CodeOf(err) != cluster.CodeBadFormat {
				t.Errorf("the %s map: got %v, want the code %s", name, err, cluster.CodeBadFormat)
			}
		}
	})
}

func TestNodesThatHaveMoved(t *testing.T) {
	makeRoster := func(n candmap.RosterNode) *candmap.Roster {
		roster, err := candmaptest.BuildRoster([]candmap.RosterNode{n}, nil)
		if err != nil {
			t.Fatal(err)
		}
		return roster
	}

	old := candmaptest.RosterNode(1)
	moved := old
	moved.Addresses = []netip.Addr{netip.MustParseAddr("198.51.100.44")}
	addedAgain := moved
	addedAgain.Incarnation++

	for name, c := range map[string]struct {
		before *candmap.Roster
		after  candmap.RosterNode
		want   []cluster.NodeID
	}{
		"moved":            {makeRoster(old), moved, nodeIDs(1)},
		"unchanged":        {makeRoster(old), old, nil},
		"added again":      {makeRoster(old), addedAgain, nil},
		"new":              {makeRoster(old), candmaptest.RosterNode(2), nil},
		"no roster before": {nil, moved, nil},
	} {
		if got := listMoved(c.before, makeRoster(c.after)); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestDeliveryAfterAMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lab := labOf(t, 1, 120)
		lab.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelGrants})
		before := lab.S.Roster()
		lab.Do(state.KindNodeAddress, state.NodeAddress{Node: statetest.ID(2), Addresses: []netip.Addr{statetest.Addr(9)}})
		r := newReign(t, lab)

		d := r.l.buildDelivery(before)
		if want := members(2, 2); !slices.Equal(d.moved, want) {
			t.Errorf("got the moved nodes %v, want %v", d.moved, want)
		}
		if got := len(d.docs); got != 2 {
			t.Errorf("got %d roster documents, want 2: the index and the node's bucket", got)
		}
		if r.l.push.latest.Load() == nil {
			t.Error("got no change of the roster for nodes that lag, want one")
		}
	})
}
