package gossip

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync"
	"time"
)

// stream wraps a TCP connection on which one message is received. The whole message is read and
// validated before memberlist sees any of it. The transport tracks open streams, so that it can close
// them on shutdown.
type stream struct {
	net.Conn
	t    *transport
	peer netip.Addr // address of the peer that opened the stream; zero if this node opened it
	gone sync.Once

	// once, msg and err need no lock: only Read uses them, and memberlist reads from one goroutine.
	once sync.Once
	msg  []byte // the part of the message that Read has not returned yet
	err  error  // the error that Read returns once msg is empty

	mu     sync.Mutex
	held   int64 // bytes that this stream has reserved in transport.memory
	closed bool
}

// Read implements net.Conn.
func (s *stream) Read(p []byte) (int, error) {
	s.once.Do(func() {
		msg, err := s.receive()
		s.err = err
		if err == nil {
			s.msg, s.err = msg, io.EOF
		} else if isSuspicious(err) {
			s.t.g.count.streams.Add(1)
		} else if errors.Is(err, errNoKey) {
			s.t.reportUnknownKey(s.RemoteAddr())
		}
	})

	if len(s.msg) == 0 {
		s.msg = nil
		return 0, s.err
	}
	n := copy(p, s.msg)
	s.msg = s.msg[n:]
	return n, nil
}

// isSuspicious reports whether a stream was refused for its content or by a limit. A connection that breaks
// or times out is not suspicious: that happens whenever a node freezes or dies.
func isSuspicious(err error) bool {
	return errors.Is(err, errForm) || errors.Is(err, errTimers) || errors.Is(err, errMemory)
}

// appendBody reads length bytes from the connection, and appends them to msg.
//
// The first piece needs no reservation of memory. So small messages never wait, and a peer cannot
// reserve memory merely by claiming a large size. The memory for the rest is reserved in one step. If
// it were reserved piece by piece, simultaneous streams could each hold a part and wait for more, and
// none of them would finish.
func (s *stream) appendBody(msg []byte, length int) ([]byte, error) {
	for done := 0; done < length; done += streamPiece {
		if done == streamPiece {
			if err := s.hold(int64(length - done)); err != nil {
				return nil, err
			}
		}

		at := len(msg)
		msg = append(msg, make([]byte, min(length-done, streamPiece))...)
		if _, err := io.ReadFull(s.Conn, msg[at:]); err != nil {
			return nil, err
		}
	}
	return msg, nil
}

// hold reserves n bytes of the transport's memory budget until the stream is closed. It waits up
// to streamTimeout for them to become available.
func (s *stream) hold(n int64) error {
	ctx, cancel := context.WithTimeout(s.t.ctx, streamTimeout)
	defer cancel()
	if err := s.t.memory.Acquire(ctx, n); err != nil {
		return fmt.Errorf("read from %s: %w: %w", s.RemoteAddr(), errMemory, err)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		s.t.memory.Release(n)
		return net.ErrClosed
	}
	s.held += n
	return nil
}

// Close implements net.Conn.
func (s *stream) Close() error {
	s.gone.Do(func() {
		s.t.forget(s)
		s.mu.Lock()
		defer s.mu.Unlock()
		s.closed = true
		s.t.memory.Release(s.held)
	})
	return s.Conn.Close()
}

// track registers conn as an open stream. If too many streams are open, or the transport is shut down,
// it closes conn and returns an error.
func (t *transport) track(conn net.Conn, peer netip.Addr) (*stream, error) {
	s := &stream{Conn: conn, t: t, peer: peer}
	if err := t.take(s); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	// Set a fallback deadline, because memberlist does not always set one itself.
	_ = conn.SetDeadline(time.Now().Add(2 * streamTimeout))
	return s, nil
}

func (t *transport) take(s *stream) error {
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.ctx.Err() != nil {
		return net.ErrClosed
	}

	if s.peer.IsValid() {
		if t.sum >= maxStreams || t.from[s.peer] >= maxPerPeer {
			return errors.New("too many streams")
		}
		t.sum++
		t.from[s.peer]++
	}

	t.open[s] = struct{}{}
	return nil
}

func (t *transport) forget(s *stream) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.open, s)
	if !s.peer.IsValid() {
		return
	}
	t.sum--
	t.from[s.peer]--
	if t.from[s.peer] == 0 {
		delete(t.from, s.peer)
	}
}

func (t *transport) reportUnknownKey(from net.Addr) {
	if report := t.g.cfg.OnUnknownKey; report != nil {
		report(peerOf(from))
	}
}

func peerOf(remote net.Addr) netip.Addr {
	at, err := netip.ParseAddrPort(remote.String())
	if err != nil {
		return netip.IPv6Unspecified() // peers with an unparsable address share one stream limit
	}
	return at.Addr().Unmap()
}
