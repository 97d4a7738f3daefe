package leader

import (
	"testing"
	"testing/synctest"
	"time"

	"rolekey/candmap"
	"rolekey/candmap/candmaptest"
	"rolekey/cluster"
	"rolekey/masterd/signer"
	"rolekey/rpc"
)

func TestClockMustBeConfirmed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClock(time.Now)
		if err := c.checkConfirmed(time.Minute); cluster.CodeOf(err) != cluster.CodeNoQuorum {
			t.Fatalf("unconfirmed: %v", err)
		}
		c.noteConfirmed(time.Now())
		time.Sleep(30 * time.Second)
		if err := c.checkConfirmed(time.Minute); err != nil {
			t.Errorf("confirmed half a minute ago: %v", err)
		}
		time.Sleep(31 * time.Second)
		if err := c.checkConfirmed(time.Minute); err == nil {
			t.Error("a confirmation lasts longer than its limit")
		}
	})
}

// TestG7ClockJumps: after a majority confirmed the clock, a wall clock that
// jumps does not reach maps and beacons; slow corrections do.
func TestG7ClockJumps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var wrong time.Duration
		c := newClock(func() time.Time { return time.Now().Add(wrong) })
		wrong = time.Hour
		if got := c.readTime(); !got.Equal(time.Now().Add(time.Hour)) {
			t.Errorf("before anybody confirmed: %s", got)
		}
		wrong = 0
		c.noteConfirmed(time.Now())
		for _, jump := range []time.Duration{time.Hour, -time.Hour, 2 * maxClockDrift} {
			wrong = jump
			time.Sleep(time.Second)
			if got := c.readTime(); !got.Equal(time.Now()) {
				t.Errorf("wall clock off by %s: leads with %s off", jump, time.Until(got))
			}
		}
		wrong = maxClockDrift / 2
		if got := c.readTime(); !got.Equal(time.Now().Add(maxClockDrift / 2)) {
			t.Errorf("a small correction is not followed: %s off", time.Until(got))
		}
	})
}

// A clock is confirmed by a majority of each group, of whom some may give no signature.
func TestClockNeedsAgreement(t *testing.T) {
	clockOnly := func(string, []byte) (candmap.Signature, error) { return candmap.Signature{}, signer.ErrClockOnly }
	group := func(numbers ...int) (ids []cluster.NodeID) {
		for _, n := range numbers {
			ids = append(ids, candmaptest.NodeID(n))
		}
		return ids
	}
	three := [][]cluster.NodeID{group(1, 2, 3)}
	for name, c := range map[string]struct {
		groups [][]cluster.NodeID
		voters voterSet
		code   cluster.Code
	}{
		"two of three without a signature":  {three, voterSet{1: refuses, 2: clockOnly, 3: clockOnly}, ""},
		"one with, one without":             {three, voterSet{1: refuses, 2: clockOnly, 3: signs(3)}, ""},
		"one alone":                         {three, voterSet{1: refuses, 2: clockOnly, 3: refuses}, cluster.CodeNoQuorum},
		"the others are silent":             {three, voterSet{2: clockOnly}, cluster.CodeNoQuorum},
		"the only voter, not the next ones": {[][]cluster.NodeID{group(1), group(1, 2, 3)}, voterSet{1: signs(1), 2: refuses, 3: refuses}, cluster.CodeNoQuorum},
		"the only voter, and a next one":    {[][]cluster.NodeID{group(1), group(1, 2, 3)}, voterSet{1: signs(1), 2: signs(2), 3: refuses}, ""},
		"the next ones alone":               {[][]cluster.NodeID{group(1), group(1, 2, 3)}, voterSet{1: refuses, 2: signs(2), 3: signs(3)}, cluster.CodeNoQuorum},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := &Leader{cfg: Config{Nodes: signingNodes{sign: c.voters.sign(nil)}}}
			err := l.awaitClockQuorum(t.Context(), time.Second, rpc.SignRequest{PayloadType: candmap.BeaconType}, c.groups)
			if cluster.CodeOf(err) != c.code {
				t.Errorf("%s: %v, want %q", name, err, c.code)
			}
		})
	}
}
