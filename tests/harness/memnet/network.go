// Package memnet is a network in memory for tests: stream and packet connections between
// hosts, with latency, partitions and crashes.
//
// It is made for testing/synctest. All waiting uses channels and timers, so the clock of
// a bubble advances while connections are idle, and no lock is held during a wait. Create
// the Network inside the bubble that uses it. It also works outside of bubbles, in real
// time.
//
// Streams behave like TCP as far as tests of daemons can observe it:
//
//   - Writes are buffered and succeed before the peer reads. (net.Pipe is different, and deadlocks protocols in which both sides write first.)
//   - Data stays in order. A blocked link holds data and delivers it after it heals.
//   - Close ends the stream after the written data; SetLinger(0) and Close reset it.
//   - Deadlines work and can be changed. Errors are *net.OpError with the system's error.
//   - A full buffer blocks its writer until the reader reads, the deadline passes, or either end closes.
//
// Packets are dropped if the link is blocked, nobody listens, or the receiver is too
// slow. A sender never waits.
//
// SetLoss makes links lose packets, SetRate limits what a host can send, and Traffic
// counts it.
//
// All methods may be called concurrently.
package memnet

import (
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// Network is a set of hosts and the links between all of them.
type Network struct {
	links atomic.Pointer[links]

	mu    sync.Mutex
	hosts map[netip.Addr]*Host
}

// New returns a network without latency or partitions.
func New() *Network {
	n := &Network{hosts: map[netip.Addr]*Host{}}
	n.links.Store(&links{changed: make(chan struct{})})
	return n
}

// Host returns the host with the given address, and creates it if necessary. To simulate a machine with
// several addresses, use several hosts.
func (n *Network) Host(addr netip.Addr) *Host {
	n.mu.Lock()
	defer n.mu.Unlock()
	h := n.hosts[addr]
	if h == nil {
		h = &Host{net: n, addr: addr, streams: map[*Conn]struct{}{}, listeners: map[uint16]*listener{}, packets: map[uint16]*packetConn{}}
		n.hosts[addr] = h
	}
	return h
}

// lookup returns an existing host or nil.
func (n *Network) lookup(addr netip.Addr) *Host {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.hosts[addr]
}

// links is an immutable snapshot of the network's conditions: latency, bandwidth, packet loss and
// partitions. The channel in the field changed is closed when a newer snapshot replaces this one.
type links struct {
	latency time.Duration
	rate    int   // bytes per second that each host can send; 0 means unlimited
	loss    *loss // nil if no packets are lost
	blocked map[[2]netip.Addr]bool
	group   map[netip.Addr]int // partition group of each host; nil if there is no partition
	changed chan struct{}
}

// blocks reports whether the link from one host to the other is blocked.
func (l *links) blocks(from, to netip.Addr) bool {
	if from == to {
		return false
	}
	return l.blocked[[2]netip.Addr{from, to}] || l.group[from] != l.group[to]
}

// change applies the given function to a copy of the network's link conditions, installs the copy, and
// wakes all goroutines that are waiting for a change.
func (n *Network) change(edit func(*links)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	old := n.links.Load()
	next := &links{latency: old.latency, rate: old.rate, loss: old.loss, group: old.group, blocked: map[[2]netip.Addr]bool{}, changed: make(chan struct{})}
	for pair := range old.blocked {
		next.blocked[pair] = true
	}
	edit(next)
	n.links.Store(next)
	close(old.changed)
}

// SetLatency sets the one-way delay of all data that is sent from now on. There is no
// delay within one host.
func (n *Network) SetLatency(d time.Duration) { n.change(func(l *links) { l.latency = d }) }

// Partition splits the network so that hosts in different groups cannot reach each other. Hosts that
// are in none of the groups form one more group. A new partition replaces the previous one, but does
// not affect links that were blocked with Block.
func (n *Network) Partition(groups ...[]netip.Addr) {
	n.change(func(l *links) {
		l.group = map[netip.Addr]int{}
		for i, g := range groups {
			for _, addr := range g {
				l.group[addr] = i + 1
			}
		}
	})
}

// Block blocks the link from one host to another, but not in the other direction.
func (n *Network) Block(from, to netip.Addr) {
	n.change(func(l *links) { l.blocked[[2]netip.Addr{from, to}] = true })
}

// Unblock reverses Block.
func (n *Network) Unblock(from, to netip.Addr) {
	n.change(func(l *links) { delete(l.blocked, [2]netip.Addr{from, to}) })
}

// Heal reverses every Partition and Block.
func (n *Network) Heal() {
	n.change(func(l *links) { l.group, l.blocked = nil, map[[2]netip.Addr]bool{} })
}

// Reset breaks all streams between two hosts at once, even over a blocked link, as a
// rejecting firewall does.
func (n *Network) Reset(a, b netip.Addr) {
	for _, pair := range [][2]netip.Addr{{a, b}, {b, a}} {
		h := n.lookup(pair[0])
		if h == nil {
			continue
		}
		for _, c := range h.conns() {
			if c.remote.Addr() == pair[1] {
				c.in.abort(syscall.ECONNRESET)
				c.out.abort(syscall.ECONNRESET)
			}
		}
	}
}

// Close stops every host and immediately aborts both ends of every connection, discarding data in
// transit. Call it at the end of a synctest bubble: the bubble's clock stops when its main goroutine
// returns, so a goroutine waiting for delayed data would block forever.
func (n *Network) Close() {
	n.mu.Lock()
	hosts := make([]*Host, 0, len(n.hosts))
	for _, h := range n.hosts {
		hosts = append(hosts, h)
	}
	n.mu.Unlock()

	for _, h := range hosts {
		for _, c := range h.conns() {
			c.in.abort(net.ErrClosed)
			c.out.abort(net.ErrClosed)
		}
		h.Stop()
	}
}

// oneWay returns the latency from one host to another.
func (l *links) oneWay(from, to netip.Addr) time.Duration {
	if from == to {
		return 0
	}
	return l.latency
}

func tcpAddr(ap netip.AddrPort) net.Addr { return net.TCPAddrFromAddrPort(ap) }

func udpAddr(ap netip.AddrPort) net.Addr { return net.UDPAddrFromAddrPort(ap) }
