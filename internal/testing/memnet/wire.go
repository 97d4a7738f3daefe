package memnet

import (
	"math/rand/v2"
	"net/netip"
	"sync"
	"time"
)

// What Linux does about lost packets of a stream, in short: a packet that others follow is
// sent again after one more round trip. The last ones of a write, and those that open a
// connection, are sent again after a timeout that doubles.
const (
	packetData  = 1448 // bytes of a stream in one packet
	packetHead  = 52   // bytes of its headers
	followers   = 3    // packets that must follow for a quick repetition
	retransmit  = 200 * time.Millisecond
	dialTimeout = time.Second
	mostLost    = 15 // losses of one packet in a row
)

// Traffic counts the packets of a host, with headers and repetitions.
type Traffic struct {
	SentPackets, SentBytes         int64
	ReceivedPackets, ReceivedBytes int64
}

// wire is the network card of a host.
type wire struct {
	mu      sync.Mutex
	traffic Traffic
	idle    time.Time // when all that was sent has left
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

// SetLoss makes all links between hosts lose this share of the packets. Streams repeat
// what was lost, and are late.
func (n *Network) SetLoss(share float64, seed uint64) {
	n.change(func(l *links) {
		l.loss = nil
		if share > 0 {
			l.loss = &loss{share: share, rand: rand.New(rand.NewPCG(seed, 0))}
		}
	})
}

// SetRate limits how many bytes a second each host can send to others. Zero: no limit.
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

// repeated returns how often a packet is lost in a row.
func (l *loss) repeated() (n int) {
	for n < mostLost && l.hits() {
		n++
	}
	return n
}

// stream sends data of a stream, and returns when all of it has arrived.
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

// datagram sends one packet, and returns when it arrives, or that it does not.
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
	return backoff(dialTimeout, l.loss.repeated()+l.loss.repeated())
}

// backoff is the sum of n timeouts, each twice as long as the one before.
func backoff(first time.Duration, n int) time.Duration {
	return first * time.Duration(1<<n-1)
}

// send counts packets that leave, and returns when the last one has left.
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
