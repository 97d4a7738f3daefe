package gossip

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
	"golang.org/x/sync/semaphore"
	"golang.org/x/time/rate"
)

// transport carries the packets and streams of memberlist. It adds limits that
// memberlist's own transport lacks: the size of packets, the number of streams in total
// and per peer, the size of their messages, and the memory needed to unpack them. It
// resolves no names, and Shutdown also ends unfinished dials.
type transport struct {
	g       *Gossip
	ring    *memberlist.Keyring
	memory  *semaphore.Weighted // limits the total bytes buffered for the messages of streams
	timers  *rate.Limiter       // limits messages that make memberlist start a timer
	log     *log.Logger         // shared with memberlist
	at      netip.AddrPort      // the advertised address
	streams net.Listener
	packets net.PacketConn

	packetCh chan *memberlist.Packet
	streamCh chan net.Conn
	lost     chan struct{} // closed if the packet socket closes before Shutdown

	ctx  context.Context
	stop context.CancelFunc
	wg   sync.WaitGroup

	mu   sync.Mutex
	open map[*stream]struct{}
	from map[netip.Addr]int // number of open incoming streams, by peer address
	sum  int
}

var _ memberlist.Transport = (*transport)(nil)

// listen opens the TCP and UDP sockets. The given address is the one to advertise to other nodes.
func listen(g *Gossip, at netip.AddrPort, ring *memberlist.Keyring) (*transport, error) {
	bind := netip.AddrPortFrom(g.cfg.BindAddr, g.cfg.Port)
	streams, err := g.cfg.Network.Listen("tcp", bind)
	if err != nil {
		return nil, err
	}
	packets, err := g.cfg.Network.ListenPacket(bind)
	if err != nil {
		return nil, errors.Join(err, streams.Close())
	}

	t := &transport{
		g:        g,
		ring:     ring,
		memory:   semaphore.NewWeighted(allStreams),
		at:       at,
		streams:  streams,
		packets:  packets,
		timers:   rate.NewLimiter(timersPerSec, timersAtOnce),
		log:      log.New(newLogWriter(g), "", 0),
		packetCh: make(chan *memberlist.Packet),
		streamCh: make(chan net.Conn),
		lost:     make(chan struct{}),
		open:     map[*stream]struct{}{},
		from:     map[netip.Addr]int{},
	}
	t.ctx, t.stop = context.WithCancel(context.Background())
	return t, nil
}

// start begins passing received packets and streams to memberlist. Call start only after memberlist has
// registered this node. An earlier message about this node could make memberlist drop the node from the
// member table. memberlist would then panic at the next metadata update, or when leaving the cluster.
func (t *transport) start() {
	t.wg.Go(t.acceptStreams)
	t.wg.Go(t.readPackets)
}

// FinalAdvertiseAddr implements memberlist.Transport.
func (t *transport) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return t.at.Addr().AsSlice(), int(t.at.Port()), nil
}

// WriteTo implements memberlist.Transport.
func (t *transport) WriteTo(b []byte, addr string) (time.Time, error) {
	to, err := netip.ParseAddrPort(addr)
	if err != nil {
		return time.Time{}, fmt.Errorf("send packet: %w", err)
	}
	_, err = t.packets.WriteTo(b, net.UDPAddrFromAddrPort(to))
	return time.Now(), err
}

// PacketCh implements memberlist.Transport.
func (t *transport) PacketCh() <-chan *memberlist.Packet { return t.packetCh }

// StreamCh implements memberlist.Transport.
func (t *transport) StreamCh() <-chan net.Conn { return t.streamCh }

// DialTimeout implements memberlist.Transport.
func (t *transport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	to, err := netip.ParseAddrPort(addr)
	if err != nil {
		return nil, fmt.Errorf("dial peer: %w", err)
	}
	ctx, cancel := context.WithTimeout(t.ctx, timeout)
	defer cancel()
	conn, err := t.g.cfg.Network.Dial(ctx, to)
	if err != nil {
		return nil, err
	}
	return t.track(conn, netip.Addr{})
}

// Shutdown implements memberlist.Transport. It waits until all goroutines have ended.
func (t *transport) Shutdown() error {
	t.stop()
	_ = t.streams.Close() // ignore errors: the socket is closed either way
	_ = t.packets.Close()

	t.mu.Lock()
	var open []*stream
	for s := range t.open {
		open = append(open, s)
	}
	t.mu.Unlock()
	for _, s := range open {
		_ = s.Close()
	}

	t.wg.Wait()
	return nil
}

// retryAfter is the delay before retrying a failed accept or read on a socket.
const retryAfter = 100 * time.Millisecond

func (t *transport) acceptStreams() {
	for t.ctx.Err() == nil {
		conn, err := t.streams.Accept()
		if err != nil {
			if errors.Is(err, net.ErrClosed) || !sleep(t.ctx, retryAfter) {
				return
			}
			continue
		}

		s, err := t.track(conn, peerOf(conn.RemoteAddr()))
		if err != nil {
			t.g.count.streams.Add(1)
			continue
		}

		select {
		case t.streamCh <- s:
		case <-t.ctx.Done():
			_ = s.Close()
		}
	}
}

func (t *transport) readPackets() {
	for t.ctx.Err() == nil {
		buf := make([]byte, maxPacket+1)
		n, from, err := t.packets.ReadFrom(buf)
		if errors.Is(err, net.ErrClosed) {
			if t.ctx.Err() == nil {
				close(t.lost)
			}
			return
		}
		if err != nil {
			if !sleep(t.ctx, retryAfter) {
				return
			}
			continue
		}

		if err := t.vetPacket(buf[:n]); errors.Is(err, errNoKey) {
			t.log.Printf("[WARN] packet refused: %v from=%s", err, from)
			t.reportUnknownKey(from)
			continue
		} else if err != nil {
			t.g.count.packets.Add(1)
			continue
		}

		select {
		case t.packetCh <- &memberlist.Packet{Buf: buf[:n], From: from, Timestamp: time.Now()}:
		case <-t.ctx.Done():
		}
	}
}
