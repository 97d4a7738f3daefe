package gossip_test

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	ct "rolekey/candmap/candmaptest"
	"rolekey/candmap/gossip"
	"rolekey/tests/harness/suite"
)

// A message of MaxMessage bytes fits into a packet and is read. The receiver refuses a message that is
// one byte longer.
func TestMaxMessageIsExact(t *testing.T) {
	if gossip.MaxMessage != 1363 {
		t.Errorf("MaxMessage is %d, the documents say 1363", gossip.MaxMessage)
	}

	inBubble(t, 2, func(fl *fleet) {
		fl.startAll()
		from, to := fl.nodes[0], fl.nodes[1]
		host := fl.net.Host(ct.Addr(from.n))
		malformed := to.Stats().Malformed

		synctest.Wait()
		before := host.Traffic().SentBytes
		gossip.Send(from.Gossip, gossipAddr(to.n), bytes.Repeat([]byte("x"), gossip.MaxMessage))
		const headers = 52 // what memnet counts for the headers of a packet
		if size := int(host.Traffic().SentBytes-before) - headers; size < gossip.MaxMessage || size > 1400 {
			t.Errorf("the largest message makes a packet of %d bytes, want at most 1400", size)
		}
		fl.until("the largest is read", time.Second, func() bool { return to.Stats().Malformed > malformed })

		gossip.Send(from.Gossip, gossipAddr(to.n), bytes.Repeat([]byte("x"), gossip.MaxMessage+1))
		fl.until("a larger one is refused", time.Second, func() bool { return to.Stats().TooLarge == 1 })
	})
}

// TestConvergence measures, in virtual time with one millisecond of latency,
// how long an announcement takes to reach every node by gossip alone.
func TestConvergence(t *testing.T) {
	suite.Require(t, suite.Slow)
	for _, size := range []int{5, 20, 50} {
		inBubble(t, size, func(fl *fleet) {
			start := time.Now()
			fl.startAll()
			joined := time.Since(start)
			var worst, sum time.Duration
			const rounds = 5
			for i := range rounds {
				time.Sleep(40 * time.Second) // a third of the lease
				env := fl.beacon(time.Duration(i+1)*time.Minute, 1, 2)
				fl.nodes[i].announce(t, env)
				took := fl.until("all hold the beacon", 10*time.Minute, func() bool { return all(fl.nodes, holding(env)) })
				worst, sum = max(worst, took), sum+took
			}
			t.Logf("%2d nodes: joined in %v; announcement at all: mean %v, worst %v of %d", size, joined, sum/rounds, worst, rounds)
		})
	}
}
