package candmap_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/candmap"
	ct "rolekey/candmap/candmaptest"
	"rolekey/cluster"
)

func TestManagesSSH(t *testing.T) {
	for name, c := range map[string]struct {
		m    candmap.Map
		want bool
	}{
		"no key":        {candmap.Map{Candidates: []candmap.Candidate{{}}}, false},
		"candidate":     {candmap.Map{Candidates: []candmap.Candidate{{SSH: sshKeys(1)}}}, true},
		"person":        {candmap.Map{People: []candmap.Person{{}}}, true},
		"scoped person": {candmap.Map{ScopedPeople: []candmap.ScopedPerson{{}}}, true},
	} {
		if got := c.m.ManagesSSH(); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestLimitsComeBeforeSignatures(t *testing.T) {
	long := candmap.Envelope{PayloadType: candmap.MapType + strings.Repeat("x", 128)}
	if _, err := candmap.ParseEnvelope(long.Encode()); cluster.CodeOf(err) != cluster.CodeBadFormat {
		t.Errorf("long type: got %v, want bad_format", err)
	}

	large := ct.SealBytes(candmap.BeaconType, make([]byte, candmap.MaxBeaconPayload+1))
	if _, err := candmap.VerifyBeacon(genesis(t, 1), large); cluster.CodeOf(err) != cluster.CodeTooLarge {
		t.Errorf("large beacon: got %v, want too_large", err)
	}
}

func TestAuthorityIgnoresOrderOfVoters(t *testing.T) {
	m := ct.Map(1, 2)
	want := m.Authority()
	slices.Reverse(m.Candidates)
	if got := m.Authority(); !got.Equal(want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestLeaseAfterLateFirstMessage(t *testing.T) {
	const slow = -time.Hour
	late := candmap.Lease{}.Heard(ct.Epoch0, clocks(slow, time.Minute))
	prompt := late.Heard(ct.Epoch0.Add(time.Minute), clocks(slow, time.Minute))

	if got := prompt.Left(lease, clocks(slow, time.Minute)); got != lease {
		t.Errorf("got %s left, want %s", got, lease)
	}
}

func TestKnownMapRenewsRestoredLease(t *testing.T) {
	n := newNode(t, 1)
	n.start()
	n.mustDeliver(n.k.View().Map.Envelope)
	if !n.k.Fresh() {
		t.Error("got a stale node, want a fresh one")
	}
}

func TestG3LaterMapHidesNoRefusal(t *testing.T) {
	first := genesis(t, 1)
	second := ct.Next(first.Map)
	third := ct.Next(second)
	fork := ct.Next(first.Map)
	fork.LeaseSeconds = 61
	held := ct.Verified(second, 1)

	for want, envs := range map[cluster.Code][]candmap.Envelope{
		cluster.CodeMapFork:      {ct.Seal(fork, 1), ct.Seal(third, 1)},
		cluster.CodeBadSignature: {ct.Seal(third, 9), first.Envelope},
	} {
		if _, taken, err := candmap.FollowChain(held, envs); len(taken) != 0 || cluster.CodeOf(err) != want {
			t.Errorf("got %d maps and %v, want none and %s", len(taken), err, want)
		}
	}
}

func TestChainAfterTrustHasExpired(t *testing.T) {
	n := newNode(t, 1)
	n.clock.Advance(candmap.TrustPeriod + time.Hour)
	recent := ct.Next(n.k.View().Map.Map)
	recent.Issued = n.clock.Now().Wall
	change := ct.Next(recent)
	ct.SetVoters(change, 2)

	if _, err := n.deliver(ct.Seal(change, 1, 2), ct.Seal(ct.Next(change), 2)); cluster.CodeOf(err) != cluster.CodeTrustExpired {
		t.Errorf("new voters first: got %v, want trust_expired", err)
	}
	if _, err := n.deliver(ct.Seal(recent, 1), ct.Seal(change, 1, 2)); err != nil {
		t.Errorf("a recent map of the old voters first: got %v, want success", err)
	}
}

func TestG3UnsignedOldMapIsNoFork(t *testing.T) {
	n := newNode(t, 1)
	first := n.k.View().Map
	unsigned := ct.Next(first.Map)
	unsigned.LeaseSeconds = 61
	n.mustDeliver(n.next(1))
	skipped := ct.Next(n.k.View().Map.Map)
	n.mustDeliver(ct.Seal(ct.Next(skipped), 1))

	_, err := n.deliver(ct.Seal(skipped, 1), ct.Seal(unsigned, 9))
	if cluster.CodeOf(err) != cluster.CodeBadSignature || n.k.Forks() != 0 {
		t.Errorf("got %v and %d forks, want bad_signature and none", err, n.k.Forks())
	}
}

func TestForksAreCountedAndBoundedWithoutDisk(t *testing.T) {
	n := newNode(t, 1)
	n.store.Fail = func(string) error { return errors.New("disk full") }

	for i := range uint32(candmap.MaxForks + 1) {
		fork := ct.Map(1)
		fork.LeaseSeconds = 1000 + i
		if _, err := n.deliver(ct.Seal(fork, 1)); cluster.CodeOf(err) != cluster.CodeMapFork {
			t.Fatalf("got %v, want map_fork", err)
		}
	}

	if got := n.k.Forks(); got != candmap.MaxForks {
		t.Errorf("got %d forks, want %d", got, candmap.MaxForks)
	}
}

// Only a valid map waits for the revocation in progress, and it never overtakes it.
func TestDeliveryDuringRevocation(t *testing.T) {
	n := newNode(t, 1)
	ended, cancel := context.WithCancel(t.Context())
	cancel()

	var invalid, valid error
	n.onRevoke = func(_, _ *candmap.View) {
		n.onRevoke = nil
		_, invalid = n.k.Deliver(ended, []candmap.Envelope{n.next(9)}, nil)
		_, valid = n.k.Deliver(ended, []candmap.Envelope{n.next(1)}, nil)
	}
	n.mustDeliver(n.next(1))

	if cluster.CodeOf(invalid) != cluster.CodeBadSignature {
		t.Errorf("invalid map: got %v, want bad_signature", invalid)
	}
	if !errors.Is(valid, context.Canceled) {
		t.Errorf("valid map: got %v, want %v", valid, context.Canceled)
	}
}
