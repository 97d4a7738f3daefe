package memnet

import (
	"math/rand/v2"
	"net/netip"
	"sync"
	"time"
)

// Parameters of a simplified model of TCP retransmission in Linux. A lost packet that is followed by
// enough other packets is resent after one extra round trip. The last packets of a write, and handshake
// packets, are resent after a timeout that doubles with each loss.
const (
	packetData    = 1448 // maximum payload bytes in one TCP packet
	packetHead    = 52   // header bytes per packet
	followers     = 3    // packets that must follow a lost one to trigger fast retransmit
	retransmit    = 200 * time.Millisecond
	synRetransmit = time.Second
	mostLost      = 15 // maximum number of consecutive losses of the same packet
)

// Traffic counts the packets and bytes that a host has sent and received, including headers and
// retransmissions.
type Traffic struct {
	SentPackets, SentBytes         int64
	ReceivedPackets, ReceivedBytes int64
}

// wire simulates the network card of a host. It counts traffic and tracks the send queue for rate
// limiting.
type wire struct {
	mu      sync.Mutex
	traffic Traffic
	idle    time.Time // time at which all queued data will have been transmitted
}

// Traffic returns what the host has sent to and received from others.
func (h *Host) Traffic() Traffic {
	h.wire.mu.Lock()
	defer h.wire.mu.Unlock()
	return h.wire.traffic
}

// loss decides which packets are lost.
type loss struct {
	share float64
	mu    sync.Mutex
	rand  *rand.Rand
}

// SetLoss makes all links between hosts lose the given fraction of packets, chosen randomly from seed.
// Stream connections retransmit lost packets, so their data is only delayed.
func (n *Network) SetLoss(share float64, seed uint64) {
	n.change(func(l *links) {
		l.loss = nil
		if share > 0 {
			l.loss = &loss{share: share, rand: rand.New(rand.NewPCG(seed, 0))}
		}
	})
}

// SetRate limits the number of bytes per second that each host can send to other hosts. Zero means no
// limit.
func (n *Network) SetRate(bytes int) { n.change(func(l *links) { l.rate = bytes }) }

// hits reports whether a packet is lost.
func (l *loss) hits() bool {
	if l == nil {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.rand.Float64() < l.share
}

// repeated randomly determines how many times in a row a packet is lost, up to mostLost.
func (l *loss) repeated() (n int) {
	for n < mostLost && l.hits() {
		n++
	}
	return n
}

// stream simulates sending the given number of bytes over a TCP connection, and returns the time at
// which all of them will have arrived. It does not block.
func (l *links) stream(from, to *Host, size int) time.Time {
	if from == to {
		return time.Now()
	}

	packets := max(1, (size+packetData-1)/packetData)
	var late time.Duration
	again := 0
	for i := range packets {
		n := l.loss.repeated()
		if n == 0 {
			continue
		}

		again += n
		wait := l.oneWay(from.addr, to.addr) + l.oneWay(to.addr, from.addr)
		if packets-1-i < followers || n > 1 {
			wait += backoff(retransmit, n)
		}
		late = max(late, wait)
	}

	each := (size + packets - 1) / packets
	left := l.send(from, packets+again, size+again*each+(packets+again)*packetHead)
	to.receive(packets, size+packets*packetHead)
	return left.Add(l.oneWay(from.addr, to.addr) + late)
}

// datagram simulates sending one UDP packet of the given size in bytes. It returns the arrival time, or
// reports that the packet is lost.
func (l *links) datagram(from, to *Host, size int) (arrives time.Time, lost bool) {
	if from == to {
		return time.Now(), false
	}
	left := l.send(from, 1, size+packetHead)
	if l.loss.hits() {
		return time.Time{}, true
	}
	to.receive(1, size+packetHead)
	return left.Add(l.oneWay(from.addr, to.addr)), false
}

// dialDelay returns how much longer a connection takes to open because packets are lost.
func (l *links) dialDelay(from, to netip.Addr) time.Duration {
	if from == to {
		return 0
	}
	return backoff(synRetransmit, l.loss.repeated()+l.loss.repeated())
}

// backoff is the sum of n timeouts, each twice as long as the one before.
func backoff(first time.Duration, n int) time.Duration {
	return first * time.Duration(1<<n-1)
}

// send adds outgoing packets to the traffic counters of the sending host, and returns the time at which
// the last packet leaves the host under the rate limit.
func (l *links) send(from *Host, packets, bytes int) time.Time {
	w := &from.wire
	w.mu.Lock()
	defer w.mu.Unlock()

	w.traffic.SentPackets += int64(packets)
	w.traffic.SentBytes += int64(bytes)

	now := time.Now()
	if l.rate == 0 {
		return now
	}
	if w.idle.Before(now) {
		w.idle = now
	}
	w.idle = w.idle.Add(time.Duration(bytes) * time.Second / time.Duration(l.rate))
	return w.idle
}

func (h *Host) receive(packets, bytes int) {
	h.wire.mu.Lock()
	defer h.wire.mu.Unlock()
	h.wire.traffic.ReceivedPackets += int64(packets)
	h.wire.traffic.ReceivedBytes += int64(bytes)
}
