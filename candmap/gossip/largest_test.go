package gossip_test

import (
	"io"
	"math"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	ct "rolekey/candmap/candmaptest"
	"rolekey/candmap/gossip"
	"rolekey/tests/harness/suite"
)

// The tests in this file run one real node in a cluster of the largest size. They play the other
// members.

// encodeLargestState returns a push/pull message that lists all nodes but the first. Each entry is as
// long as an honest member's entry can be. Its address has 16 bytes, as an IPv6 address does.
func encodeLargestState() []byte {
	var members [][]byte
	for n := 2; n <= gossip.MaxMembers; n++ {
		address := ct.Addr(n).As16()
		members = append(members, encodeMember(n,
			text("Addr", string(address[:])),
			text("Meta", strings.Repeat("m", gossip.MetaSize)),
			number("Incarnation", math.MaxUint32),
		))
	}
	return encodePushPull(nil, members...)
}

// The node's answer is memberlist's own encoding of the state of all members.
func TestLargestStateFitsIntoStream(t *testing.T) {
	suite.Require(t, suite.Slow)
	inBubble(t, gossip.MaxMembers, func(fl *fleet) {
		p := fl.start(1)
		time.Sleep(time.Second) // why-sleep: virtual time, until the sockets are open

		fl.sendStream(framed(t, encodeLargestState()))
		fl.until("the node knows all members", time.Second, func() bool { return fl.seesAll(p) })

		answer := fl.sendStream(framed(t, encodePushPull(nil)))
		size := len(answer) + gossip.MaxMessage
		t.Logf("the state of %d members and the largest announcement have %d bytes", gossip.MaxMembers, size)

		const least = gossip.MaxMembers * 150
		if size < least || size > gossip.MaxStream {
			t.Errorf("the state has %d bytes, want %d to %d", size, least, gossip.MaxStream)
		}
	})
}

// A node that starts joins several members at once, and other members join it. Their messages arrive at
// the same time, and together exceed the memory for streams. Each stream must get its turn.
func TestSimultaneousExchangesComplete(t *testing.T) {
	suite.Require(t, suite.Slow)
	for _, peers := range []int{3, 12} {
		inBubble(t, gossip.MaxMembers, func(fl *fleet) {
			p := fl.start(1)
			time.Sleep(time.Second) // why-sleep: virtual time, until the sockets are open

			request := framed(t, encodeLargestState())
			began := time.Now()
			var answered atomic.Int64
			var exchanges sync.WaitGroup
			for i := range peers {
				exchanges.Go(func() {
					if fl.exchangeInPieces(ct.Addr(2+i), request) {
						answered.Add(1)
					}
				})
			}
			exchanges.Wait()

			took, refused := time.Since(began), p.Stats().Streams
			if int(answered.Load()) != peers || refused != 0 || took > time.Second {
				t.Errorf("%d of %d exchanges were answered and %d refused, after %v; want all answered within a second",
					answered.Load(), peers, refused, took)
			}
		})
	}
}

// exchangeInPieces sends a request from the given address to node 1 at about a quarter of a gigabit a
// second, and reports whether the node answered.
func (fl *fleet) exchangeInPieces(from netip.Addr, request []byte) bool {
	conn, err := fl.net.Host(from).Dial(fl.t.Context(), gossipAddr(1))
	if err != nil {
		fl.t.Error(err)
		return false
	}
	defer conn.Close()

	for piece := range slices.Chunk(request, 32<<10) {
		if _, err := conn.Write(piece); err != nil {
			return false
		}
		time.Sleep(time.Millisecond) // why-sleep: virtual time, for the rate of the link
	}

	answer, _ := io.ReadAll(conn) // a refusal may reset the connection
	return len(answer) > 0
}
