package mapsync

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/candmap"
	ct "rolekey/candmap/candmaptest"
	"rolekey/cluster"
	"rolekey/rpc"
	"rolekey/tests/harness/waittest"
)

// listener returns node 4, which follows announcements in virtual time, in a fleet of four.
func listener(t *testing.T) (*fleet, *Feed) {
	f := newFleet(t)
	for n := 1; n <= 4; n++ {
		f.add(n)
	}
	n := f.nodes[ct.NodeID(4)]
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- n.fetchAnnouncedMaps(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-ended; !errors.Is(err, context.Canceled) {
			t.Error(err)
		}
	})
	return f, n
}

// demote has only these nodes hold a map in which node 3 alone votes, and returns it.
func (f *fleet) demote(nodes ...int) *candmap.Map {
	f.t.Helper()
	m := f.next()
	ct.SetVoters(m, 3)
	for _, n := range nodes {
		if _, err := f.nodes[ct.NodeID(n)].Deliver(f.t.Context(), &rpc.MapDelivery{Maps: []candmap.Envelope{ct.Seal(m, 1, 2, 3)}}); err != nil {
			f.t.Fatal(err)
		}
	}
	return m
}

// holds waits until the node holds this version, and returns how long that took.
func holds(t *testing.T, n *Feed, at cluster.Version, most time.Duration) time.Duration {
	t.Helper()
	return waittest.Wait{Limit: most, Every: time.Millisecond}.Until(t, "version "+at.String(), func() error {
		if held := n.cfg.Keeper.View().At(); held != at {
			return fmt.Errorf("it holds %s", held)
		}
		return nil
	})
}

// A former voter lies, another node is silent, and the third one has the maps.
func TestRumourBringsMaps(t *testing.T) {
	for _, honest := range []int{2, 3} {
		synctest.Test(t, func(t *testing.T) {
			f, n := listener(t)
			m := f.demote(honest)
			f.silent = map[cluster.NodeID]bool{ct.NodeID(5 - honest): true}
			n.announcements.noteVersion(m.At())
			holds(t, n, m.At(), fetchPauseFirst+2*hedgeDelay)
		})
	}
}

// Nobody whom this node knows as a candidate has the map, but another node does.
func TestOtherNodesHaveTheMap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.first = ct.Map(1)
		f.first.Roster = f.roster.Hash()
		n, other := f.add(4), f.add(2)
		m := f.next()
		if _, err := other.Deliver(t.Context(), &rpc.MapDelivery{Maps: []candmap.Envelope{ct.Seal(m, 1)}}); err != nil {
			t.Fatal(err)
		}
		n.askPeers(t.Context(), m.At())
		if v := n.cfg.Keeper.View(); v.At() != m.At() {
			t.Errorf("it holds %s", v.At())
		}
	})
}

// A hostile member announces newer and newer maps without end. The node asks seldom, and
// learns of a real change all the same.
func TestG4FloodOfRumours(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, n := listener(t)
		var rounds []time.Time // all answers take no time, so that the calls of a round have one time
		f.calls = func(cluster.NodeID) { rounds = append(rounds, time.Now()) }
		flood := func(d time.Duration) {
			for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(10 * time.Millisecond) { // why-sleep: virtual time
				n.announcements.noteVersion(cluster.Version{Epoch: 1, Version: uint64(time.Now().UnixNano())})
			}
		}
		flood(time.Hour)
		synctest.Wait()
		calls := len(rounds)
		rounds = slices.Compact(rounds)
		if calls != 3*len(rounds) || len(rounds) > int(time.Hour/(fetchPauseMax/2)) || len(rounds) < 100 {
			t.Errorf("%d calls in %d rounds in an hour", calls, len(rounds))
		}
		for i, least := 1, fetchPauseFirst; i < len(rounds); i, least = i+1, min(2*least, fetchPauseMax) {
			if gap := rounds[i].Sub(rounds[i-1]); gap < least/2 || gap > 3*least/2+fetchPauseFirst+10*time.Millisecond {
				t.Errorf("pause %d takes %v, want about %v", i, gap, least)
			}
		}
		f.calls = nil
		m := f.demote(3)
		flood(3*fetchPauseMax/2 + fetchPauseFirst)
		holds(t, n, m.At(), 0)
		m = ct.Next(m)
		if _, err := f.nodes[ct.NodeID(3)].Deliver(t.Context(), &rpc.MapDelivery{Maps: []candmap.Envelope{ct.Seal(m, 3)}}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * fetchPauseMax) // why-sleep: virtual time, in which the flood has ended
		n.announcements.noteVersion(m.At())
		holds(t, n, m.At(), fetchPauseFirst)
	})
}

// All nodes of a cluster together begin at most 250 rounds a second.
func TestRumoursInALargeCluster(t *testing.T) {
	f := newFleet(t)
	ids := make([]int, 1000)
	for i := range ids {
		ids[i] = i + 1
	}
	f.roster = ct.Roster(ids...)
	f.first.Roster = f.roster.Hash()
	n := f.add(4)
	for last := time.Duration(0); last < time.Minute; last += time.Second {
		if p := n.computeFetchPause(last); p < 4*time.Second || p > fetchPauseMax {
			t.Errorf("the pause after %v is %v", last, p)
		}
	}
}

// Voters have proved that there is a newer map, but nobody sends it at first. The node goes on
// asking without another announcement.
func TestProvenMapIsSoughtAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, n := listener(t)
		m := f.next()
		if news, err := n.cfg.Keeper.DeliverBeacon(ct.Beacon(m, ct.Epoch0.Add(time.Second), 1, 2)); err != nil || !news {
			t.Fatal(news, err)
		}
		n.onGossipBeacon()
		time.Sleep(time.Minute) // why-sleep: virtual time
		if _, err := f.nodes[ct.NodeID(2)].Deliver(t.Context(), &rpc.MapDelivery{Maps: []candmap.Envelope{ct.Seal(m, 1, 2)}}); err != nil {
			t.Fatal(err)
		}
		holds(t, n, m.At(), 3*fetchPauseMax/2+fetchPauseFirst)
	})
}
