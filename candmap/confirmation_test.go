package candmap_test

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"rolekey/candmap"
	ct "rolekey/candmap/candmaptest"
)

const day = 24 * time.Hour

// datedNode is a keeper with files, whose only voter signs any date.
type datedNode struct {
	*candmap.Keeper
	t     *testing.T
	dir   string
	store *candmap.FileStore
	clock *ct.Clock
}

func newDatedNode(t *testing.T) *datedNode {
	dir := t.TempDir()
	store, err := candmap.NewFileStore(dir)
	n := &datedNode{t: t, dir: dir, store: store, clock: ct.NewClock()}
	n.check(err)
	n.startKeeper()
	_, err = ct.Install(t.Context(), n.Keeper, ct.Seal(ct.Map(1), 1), nil)
	n.check(err)
	return n
}

func (n *datedNode) check(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

func (n *datedNode) startKeeper() {
	var err error
	n.Keeper, err = candmap.NewKeeper(candmap.KeeperConfig{Store: n.store, Clocks: n.clock.Now})
	n.check(err)
}

func (n *datedNode) rebootMachine() {
	ended, cancel := context.WithCancel(n.t.Context())
	cancel()
	n.check(n.Run(ended)) // saves the times
	n.clock.Reboot()
	n.startKeeper()
}

// deliverMap delivers the next map, dated so long after Epoch0.
func (n *datedNode) deliverMap(issued time.Duration) {
	m := ct.Next(n.View().Map.Map)
	m.Issued = ct.Epoch0.Add(issued)
	_, err := n.Deliver(n.t.Context(), []candmap.Envelope{ct.Seal(m, 1)}, nil)
	n.check(err)
}

func (n *datedNode) wantConfirmed(want time.Duration) {
	n.t.Helper()
	if got := n.Lease().ConfirmedAt(n.clock.Now()).Sub(ct.Epoch0); got != want {
		n.t.Errorf("confirmed %s after the first map, want %s", got, want)
	}
}

func TestEarlierDateChangesNoConfirmation(t *testing.T) {
	n := newDatedNode(t)
	for passed := 10 * day; passed <= 40*day; passed += 10 * day {
		n.clock.Advance(10 * day)
		n.deliverMap(passed - 45*day)
		for range 3 {
			n.wantConfirmed(0)
			if expired := n.Lease().TrustExpired(n.clock.Now()); n.Fresh() || expired != (passed > candmap.TrustPeriod) {
				t.Errorf("after %s: fresh %t, trust expired %t", passed, n.Fresh(), expired)
			}
			n.rebootMachine()
		}
	}
	n.deliverMap(40 * day)
	n.rebootMachine()
	n.wantConfirmed(40 * day)
}

func TestLaterDateIsConfirmedByOwnClock(t *testing.T) {
	n := newDatedNode(t)
	n.clock.Advance(time.Minute)
	n.deliverMap(10 * day)
	n.clock.Advance(11 * day)
	n.wantConfirmed(time.Minute)
	n.rebootMachine()
	n.wantConfirmed(time.Minute)
}

func TestConfirmationFollowsCorrectedClock(t *testing.T) {
	n := newDatedNode(t)
	n.clock.SetWall(ct.Epoch0.Add(-3650 * day))
	n.deliverMap(time.Second)
	n.wantConfirmed(-3650 * day)
	n.clock.SetWall(ct.Epoch0.Add(100 * day))
	n.wantConfirmed(time.Second)
	n.rebootMachine()
	n.wantConfirmed(time.Second)
}

// Release 0.4.0 updates only the file with the newest time.
func TestConfirmationAfterRollback(t *testing.T) {
	n := newDatedNode(t)
	n.deliverMap(-45 * day)
	n.rebootMachine()
	n.check(os.WriteFile(filepath.Join(n.dir, "last"), []byte(ct.Epoch0.Add(60*day).Format("2006-01-02T15:04:05.000Z\n")), 0o600))
	n.startKeeper()
	n.wantConfirmed(60 * day)
}

func TestG3DelayedEarlierMapGainsNoTime(t *testing.T) {
	for _, issued := range []time.Duration{-10 * time.Second, -time.Hour} {
		n := newDatedNode(t)
		n.clock.Advance(n.Left())
		n.clock.SetWall(ct.Epoch0.Add(-day))
		if n.deliverMap(issued); n.Fresh() {
			t.Errorf("a map dated %s, delayed for a lease, makes the node fresh for %s", issued, n.Left())
		}
	}
}

// Masters whose clocks differ within the allowance take turns, and all their maps are delayed.
func TestG3FailoversGainNoTime(t *testing.T) {
	n := newDatedNode(t)
	origin := n.Lease().Origin()
	n.clock.Advance(time.Hour)
	for installLock := range time.Duration(10) {
		n.deliverMap(installLock*time.Second - installLock%2*20*time.Second)
	}
	if lost := origin.Sub(n.Lease().Origin()); lost != 0 {
		t.Errorf("the learned time went back by %s", lost)
	}
}

func TestLowerOriginGivesAtMostOneLease(t *testing.T) {
	n := newDatedNode(t)
	older := n.View().Map
	n.clock.Advance(time.Hour)
	n.clock.SetWall(ct.Epoch0.Add(-day))
	n.deliverMap(time.Second)
	if n.LowerOrigin(older, ct.Epoch0.Add(-day)); n.Fresh() {
		t.Error("answers for another map have made the node fresh")
	}
	n.clock.Advance(time.Second)
	if n.LowerOrigin(n.View().Map, ct.Epoch0.Add(-day)); n.Left() != older.Lease()-time.Second {
		t.Errorf("%s are left a second after the map arrived", n.Left())
	}
}

func TestSkewShowsDrift(t *testing.T) {
	n := newDatedNode(t)
	n.clock.Advance(48 * time.Second)
	n.deliverMap(40 * time.Second)
	if skew := n.Lease().Skew(n.clock.Now()); skew != 8*time.Second {
		t.Errorf("both clocks have gained 8s, and the skew is %s", skew)
	}
	n.clock.SetWall(ct.Epoch0.Add(40 * time.Second))
	if skew := n.Lease().Skew(n.clock.Now()); skew != 0 {
		t.Errorf("after the correction the skew is %s", skew)
	}
}
