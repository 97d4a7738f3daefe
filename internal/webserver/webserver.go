// Package webserver serves HTTPS to unknown clients with limits: for the number of
// connections in total and per address, for headers, and for time. A connection that
// exceeds a limit is closed at once, so others are not affected.
//
// The server requests client certificates but does not verify them; the handler must do
// that.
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

// Bounds. A client that waits for a job holds its connection for seconds.
const (
	conns        = 2048
	connsPerPeer = 256 // of one IPv4 address, or of a /64 of IPv6
	headerBytes  = 16 << 10
	headerTime   = 10 * time.Second
	readTime     = 30 * time.Second
	writeTime    = 90 * time.Second
	idleTime     = 2 * time.Minute
	streams      = 64
	// unread limits the data that the server accepts before somebody reads it, for example
	// while it checks a password. It is the smallest value that HTTP/2 allows, and the
	// largest size of a request.
	unread = 64 << 10
)

// Config configures Serve.
type Config struct {
	Listeners   []net.Listener // Serve closes them
	Certificate func(*tls.ClientHelloInfo) (*tls.Certificate, error)
	Handler     http.Handler
	Log         *zap.Logger
}

// Serve serves until ctx ends or a listener fails. It ends the contexts of running calls,
// and returns when these have ended.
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
			MaxReceiveBufferPerConnection: unread,
			MaxReceiveBufferPerStream:     unread,
		},
		TLSConfig: &tls.Config{
			MinVersion:             tls.VersionTLS12,
			GetCertificate:         cfg.Certificate,
			ClientAuth:             tls.RequestClientCert,
			SessionTicketsDisabled: true,
		},
	}

	bound := &bound{peers: map[netip.Prefix]int{}}
	served := make(chan error, len(cfg.Listeners))
	for _, l := range cfg.Listeners {
		go func() { served <- server.ServeTLS(&listener{l, bound}, "", "") }() // its end is awaited below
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

// calls counts the running calls.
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

// bound counts the open connections.
type bound struct {
	mu    sync.Mutex
	all   int
	peers map[netip.Prefix]int
}

func (b *bound) take(p netip.Prefix) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.all >= conns || b.peers[p] >= connsPerPeer {
		return false
	}
	b.all++
	b.peers[p]++
	return true
}

func (b *bound) give(p netip.Prefix) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.all--
	b.peers[p]--
	if b.peers[p] == 0 {
		delete(b.peers, p)
	}
}

// Network returns the network that counts as one peer: an IPv4 address, or a /64 of IPv6.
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
	bound *bound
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
