package signer

import (
	"errors"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/state/statetest"
)

// TestG3EvictedGetsNoSignature: a voter signs nothing for an evicted leader. For the next
// leader it signs the maps that the evicted one committed, because no newer map can be
// published before them. It does not sign a beacon that names the evicted master, but
// confirms its time.
func TestG3EvictedGetsNoSignature(t *testing.T) {
	lab := statetest.New(t)
	lease(lab, 60)
	head := lab.S.Head()
	beacon := beaconFor(lab.S, head, lab.Now)
	k := newVoterKit(t, lab)
	k.cfg.Evicted = func(id cluster.NodeID) bool { return id == statetest.ID(1) }
	sig, err := k.askMap(head)
	mustRefuse(t, "a map for the evicted leader", cluster.CodeEvicted, sig, err)
	sig, err = k.askBeacon(beacon)
	mustRefuse(t, "a beacon for the evicted leader", cluster.CodeEvicted, sig, err)

	k.raft.set(lab.S, lab.Term+1, 2)
	sig, err = k.askBeacon(beacon)
	if !errors.Is(err, ErrClockOnly) || len(sig.Sig) > 0 {
		t.Fatalf("a beacon that names the evicted master: %v", err)
	}
	late := beacon
	late.Time = late.Time.Add(time.Minute)
	sig, err = k.askBeacon(late)
	mustRefuse(t, "a clock that is wrong", cluster.CodeBadFormat, sig, err)
	sig, err = k.askMap(head)
	mustSign(t, "what the evicted master committed, for the next one", sig, err)

	k.cfg.Evicted = nil
	sig, err = k.askBeacon(beacon)
	mustSign(t, "a beacon after the eviction is taken back", sig, err)
}
