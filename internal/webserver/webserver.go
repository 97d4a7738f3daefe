// Package webserver serves HTTPS to untrusted clients. It limits the number of connections, both in
// total and per address, as well as the size of headers and the duration of requests. A connection that
// exceeds a limit is closed at once, so that other connections are not affected.
//
// The server requests client certificates but does not verify them; the handler must do that.
package webserver

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"go.uber.org/zap"
)

// The server's limits. They allow for clients that hold a connection for several seconds while waiting
// for a job.
const (
	conns        = 2048
	connsPerPeer = 256 // connections per IPv4 address or IPv6 /64 network
	headerBytes  = 16 << 10
	headerTime   = 10 * time.Second
	readTime     = 30 * time.Second
	writeTime    = 90 * time.Second
	idleTime     = 2 * time.Minute
	streams      = 64
	// maxUnreadBytes limits the data that the server buffers before the handler reads it, for example while a
	// password is being checked. The value is the smallest that HTTP/2 allows, and equals the maximum
	// size of a request.
	maxUnreadBytes = 64 << 10
)

// Config configures Serve.
type Config struct {
	Listeners   []net.Listener // closed by Serve
	Certificate func(*tls.ClientHelloInfo) (*tls.Certificate, error)
	Handler     http.Handler
	Log         *zap.Logger
}

// Serve serves HTTPS until ctx is done or a listener fails. It then cancels the contexts of running
// requests, and waits for their handlers to return.
func Serve(ctx context.Context, cfg Config) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	quiet, _ := zap.NewStdLogAt(cfg.Log, zap.DebugLevel) // fails only for unknown levels
	calls := &calls{next: cfg.Handler}
	server := &http.Server{
		Handler:           calls,
		ErrorLog:          quiet,
		MaxHeaderBytes:    headerBytes,
		ReadHeaderTimeout: headerTime,
		ReadTimeout:       readTime,
		WriteTimeout:      writeTime,
		IdleTimeout:       idleTime,
		BaseContext:       func(net.Listener) context.Context { return ctx },
		HTTP2: &http.HTTP2Config{
			MaxConcurrentStreams:          streams,
			MaxReceiveBufferPerConnection: maxUnreadBytes,
			MaxReceiveBufferPerStream:     maxUnreadBytes,
		},
		TLSConfig: &tls.Config{
			MinVersion:             tls.VersionTLS12,
			GetCertificate:         cfg.Certificate,
			ClientAuth:             tls.RequestClientCert,
			SessionTicketsDisabled: true,
		},
	}

	bound := &connLimiter{peers: map[netip.Prefix]int{}}
	served := make(chan error, len(cfg.Listeners))
	for _, l := range cfg.Listeners {
		// Serve waits for each of these goroutines below, by receiving from the channel served.
		go func() { served <- server.ServeTLS(&listener{l, bound}, "", "") }()
	}

	err := ctx.Err()
	left := len(cfg.Listeners)
	select {
	case err = <-served:
		left--
	case <-ctx.Done():
	}

	wasStopped := ctx.Err() != nil
	cancel()
	err = errors.Join(ignoreClosed(err), ignoreClosed(server.Close()))
	for range left {
		err = errors.Join(err, ignoreClosed(<-served))
	}
	calls.wait()

	if err != nil && !wasStopped {
		return fmt.Errorf("serve HTTPS: %w", err)
	}
	return err
}

func ignoreClosed(err error) error {
	if errors.Is(err, http.ErrServerClosed) || errors.Is(err, net.ErrClosed) || errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}

// calls is an http.Handler that tracks running requests, so that shutdown can wait for them.
type calls struct {
	next http.Handler

	mu    sync.Mutex
	ended bool
	wg    sync.WaitGroup
}

// ServeHTTP implements http.Handler.
func (c *calls) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c.mu.Lock()
	if c.ended {
		c.mu.Unlock()
		return
	}
	c.wg.Add(1)
	c.mu.Unlock()
	defer c.wg.Done()
	c.next.ServeHTTP(w, r)
}

// wait refuses new calls, and waits for the running ones.
func (c *calls) wait() {
	c.mu.Lock()
	c.ended = true
	c.mu.Unlock()
	c.wg.Wait()
}

// connLimiter counts the open connections, in total and per peer, to enforce the connection limits.
type connLimiter struct {
	mu    sync.Mutex
	all   int
	peers map[netip.Prefix]int
}

func (b *connLimiter) take(p netip.Prefix) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.all >= conns || b.peers[p] >= connsPerPeer {
		return false
	}
	b.all++
	b.peers[p]++
	return true
}

func (b *connLimiter) give(p netip.Prefix) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.all--
	b.peers[p]--
	if b.peers[p] == 0 {
		delete(b.peers, p)
	}
}

// Network returns the network of a client whose address has the form IP:port. All clients in that
// network are treated as one peer. For IPv4 the network is the address itself, and for IPv6 it is the
// /64 network. Network returns the zero Prefix if addr is invalid.
func Network(addr string) netip.Prefix {
	ap, err := netip.ParseAddrPort(addr)
	if err != nil {
		return netip.Prefix{}
	}
	a := ap.Addr().Unmap().WithZone("")
	bits := 32
	if a.Is6() {
		bits = 64
	}
	p, _ := a.Prefix(bits)
	return p
}

type listener struct {
	net.Listener
	bound *connLimiter
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		p := Network(c.RemoteAddr().String())
		if l.bound.take(p) {
			return &conn{Conn: c, end: sync.OnceFunc(func() { l.bound.give(p) })}, nil
		}
		_ = c.Close() // a client over the limit gets no answer
	}
}

type conn struct {
	net.Conn
	end func()
}

// Close implements net.Conn.
func (c *conn) Close() error {
	c.end()
	return c.Conn.Close()
}
