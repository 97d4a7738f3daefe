package vcluster

import (
	"slices"
	"strings"
	"testing"

	"rolekey/masterd/opcode"
	"rolekey/tests/harness/suite"
)

// TestVotersAreCutFromEachOther: the master reaches both other voters, but they could not elect its
// successor. Verify and the status say so until the network is repaired.
func TestVotersAreCutFromEachOther(t *testing.T) {
	suite.Require(t, suite.Slow)
	runTrial(t, NewRand(t).Uint64(), 3, Options{Pool: 3}, func(s *trial) {
		const text = "cannot connect to the voter"
		check := func(want int) {
			got := 0
			for _, line := range slices.Concat(s.Do(Change{ID: opcode.ClusterVerify}).Log...) {
				if strings.Contains(line.Text, "WARNING") && strings.Contains(line.Text, text) {
					got++
				}
			}
			status, err := s.Master().Ask("/2/status")
			s.must(err)
			if got != want || strings.Contains(string(status), text) != (want > 0) {
				s.t.Errorf("%d warnings, want %d and a status that agrees: %s", got, want, status)
			}
		}
		check(0)

		others := slices.DeleteFunc([]*Node{s.Node(1), s.Node(2), s.Node(3)}, func(n *Node) bool { return n == s.Master() })
		s.cut(others[0], others[1])
		check(2)

		s.Heal()
		check(0)
	})
}
