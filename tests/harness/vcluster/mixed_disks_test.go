package vcluster

import (
	"testing"
	"time"

	"rolekey/masterd/consensus"
)

// TestG11MixedDisks: the master dies while one other voter's disk is slow. The minute counts from the moment
// in which that disk is within the stated limit.
func TestG11MixedDisks(t *testing.T) {
	const limit = 500 * time.Millisecond
	for name, c := range map[string]struct{ sync, outage, repaired time.Duration }{
		"within the limit":     {limit, 0, limit},
		"after repair":         {800 * time.Millisecond, 160 * time.Second, 0},
		"after partial repair": {1400 * time.Millisecond, 160 * time.Second, limit},
		"after too slow":       {2 * time.Second, 160 * time.Second, 0},
	} {
		t.Run(name, func(t *testing.T) {
			runLastingTrial(t, 3, Options{Timing: consensus.DefaultTiming, Lease: 2 * time.Minute}, func(s *trial) {
				repair := s.Node(2).SlowSyncs(c.sync)
				s.addPerson("carol")
				s.Node(1).PowerOff()
				s.Pass(c.outage)
				repair()
				defer s.Node(2).SlowSyncs(c.repaired)()

				began := s.Now()
				s.must(s.poll(time.Minute, func() error {
					_, err := s.one()
					return err
				}))
				s.t.Logf("a master after %v", s.Now()-began)
				s.must(s.demandRemoval())
			})
		})
	}
}
