package vcluster

import (
	"net/netip"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/rpc"
	"rolekey/tests/harness/suite"
)

// TestW10StrangersDelayNobody: a candidate's call does not wait until silent strangers are cut off.
func TestW10StrangersDelayNobody(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 5, Options{}, func(t *testing.T, c *Cluster) {
		target, candidate := c.Node(5), c.other().Steal()
		for range 400 {
			conn, err := c.Node(4).Host.Dial(t.Context(), netip.AddrPortFrom(target.Addr, cluster.DefaultPorts.Noded))
			c.must(err)
			defer conn.Close()
		}
		start := time.Now()
		for range 20 {
			c.must(candidate.Call(target, rpc.Noded, rpc.MethodState, "", nil, new([]byte)))
		}
		if took := time.Since(start); took > time.Second {
			t.Errorf("20 calls took %v among strangers", took)
		}
	})
}
