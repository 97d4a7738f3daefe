package vcluster

import (
	"encoding/json"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/consensus"
	"rolekey/masterd/opcode"
	"rolekey/masterd/roles"
	"rolekey/rpc"
	"rolekey/tests/harness/suite"
)

func (c *Cluster) countKeylessPulls() int {
	return strings.Count(c.Log(), "pulled for lack of a gossip key")
}

// TestG4NodeWithoutGossipKey: a removal has replaced the gossip key. A node that the master cannot reach
// enforces a later revocation within 20 s.
func TestG4NodeWithoutGossipKey(t *testing.T) {
	suite.Require(t, suite.Slow)
	for name, c := range map[string]struct {
		lease      time.Duration
		pool, dead int
		missesMaps bool
	}{
		"default lease":   {lease: 2 * time.Minute, pool: 3},
		"lease of a day":  {lease: 24 * time.Hour, pool: 3},
		"dead candidates": {lease: 24 * time.Hour, pool: 5, dead: 2},
		"one candidate":   {lease: 24 * time.Hour, pool: 1},
		"missed maps":     {lease: 24 * time.Hour, pool: 3, missesMaps: true},
	} {
		t.Run(name, func(t *testing.T) {
			suite.KeepInCI(t, c.dead > 0 || c.missesMaps)
			nodes := max(c.pool+2, 4)
			runTrial(t, NewRand(t).Uint64(), nodes, Options{Pool: c.pool, Lease: c.lease, Timing: consensus.DefaultTiming}, func(s *trial) {
				far := s.Node(nodes)
				s.cut(far, s.Master())
				if c.missesMaps {
					s.Partition(far)
				}
				s.Must(Remove(s.Node(nodes - 1)))
				s.Pass(40 * time.Second)
				s.Partition()
				for _, n := range s.Nodes[1 : 1+c.dead] {
					s.cut(n, s.Nodes...)
					n.Crash()
				}
				s.Pass(45 * time.Second)

				op, err := opcode.New(opcode.ClusterAdmin, "bob", roles.AdminRequest{Name: "bob", Remove: true, Force: true})
				s.must(err)
				began := s.Now()
				_, err = s.Master().Masterd().Submit(s.t.Context(), []json.RawMessage{op.Body}, []string{op.Summary}, "test", rpc.NewRequestID())
				s.must(err)

				s.Await(20*time.Second, s.checkBobIsOut)
				s.t.Logf("enforced %v after the command", s.Now()-began)
			})
		})
	}
}

// TestNodesWithGossipKeyDoNotPull: a healthy removal causes no pulls, and they end when the key arrives.
func TestNodesWithGossipKeyDoNotPull(t *testing.T) {
	suite.Require(t, suite.Slow)
	t.Setenv("ROLEKEY_VCLUSTER_LOG", "debug")
	runTrial(t, NewRand(t).Uint64(), 5, Options{Pool: 3, Lease: time.Hour, Timing: consensus.DefaultTiming}, func(s *trial) {
		s.Must(Remove(s.Node(5)))
		s.Pass(30 * time.Second)
		if got := s.countKeylessPulls(); got != 0 {
			s.t.Errorf("%d pulls after a healthy removal, want 0", got)
		}

		s.cut(s.Node(4), s.Master())
		s.Do(Change{ID: opcode.ClusterRenewCrypto, NewGossip: true})
		s.Pass(20 * time.Second)
		s.Heal()
		s.Pass(time.Minute)

		before := s.countKeylessPulls()
		s.Pass(20 * time.Second)
		if got := s.countKeylessPulls() - before; before == 0 || got != 0 {
			s.t.Errorf("%d pulls without the key and %d with it, want some and 0", before, got)
		}
	})
}

// TestMasterPortIsClosed: verify and the status name the nodes that cannot connect to the master, until
// the port is open again.
func TestMasterPortIsClosed(t *testing.T) {
	suite.Require(t, suite.Slow)
	runTrial(t, NewRand(t).Uint64(), 4, Options{Pool: 3}, func(s *trial) {
		text := "cannot connect to " + string(s.Master().Name)
		check := func(want int) {
			got := 0
			for _, line := range slices.Concat(s.Do(Change{ID: opcode.ClusterVerify}).Log...) {
				if strings.Contains(line.Text, "WARNING") && strings.Contains(line.Text, text) {
					s.t.Log(line.Text)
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

		port := netip.AddrPortFrom(s.Master().Addr, cluster.DefaultPorts.Masterd)
		s.dropped.Store(port, true)
		check(3)

		s.dropped.Delete(port)
		check(0)
	})
}
