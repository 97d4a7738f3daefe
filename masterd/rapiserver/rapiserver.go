// Package rapiserver serves the remote API over HTTPS while this node is a candidate:
// at masterd's own addresses, and on the master at the cluster address, too.
package rapiserver

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"go.uber.org/zap"

	"rolekey/internal/task"
	"rolekey/internal/webserver"
	"rolekey/masterd/standing"
	"rolekey/masterd/state"
)

// listenRetry is how long the server waits before it tries again to listen.
const listenRetry = 5 * time.Second

// Raft is where the server reads who is master, and the cluster address.
type Raft interface {
	State() *state.State
	Watch() <-chan struct{}
}

// Config says what is served, and where. All fields but Addresses and IsClockAgreed are needed.
type Config struct {
	Handler   http.Handler
	Self      *standing.Node
	Raft      Raft
	Known     func() (*state.State, error) // what the certificate is made of
	Addresses []netip.Addr                 // masterd's own, if it does not listen on all
	Listen    func(ctx context.Context, port uint16) ([]net.Listener, error)
	// ListenAway listens on an address that this machine may not have yet.
	ListenAway func(ctx context.Context, addr netip.AddrPort) (net.Listener, error)
	Now        func() time.Time
	Log        *zap.Logger
	// IsClockAgreed reports whether other nodes confirm Now. Only then is a certificate that begins in
	// the future replaced.
	IsClockAgreed func() bool
}

// Run serves until ctx ends. If a port is taken, it tries again.
func Run(ctx context.Context, cfg Config) error {
	s := &server{Config: cfg, certs: &certificates{state: cfg.Known, self: cfg.Self, now: cfg.Now, isClockAgreed: cfg.IsClockAgreed}}
	g := task.New(ctx)
	g.Go("own addresses", func(ctx context.Context) error {
		return s.serve(ctx, func() ([]net.Listener, error) { return cfg.Listen(ctx, cfg.Self.Ports.RAPI) })
	})
	g.Go("cluster address", func(ctx context.Context) error {
		return s.followAddress(ctx, func(ctx context.Context, at netip.AddrPort) {
			_ = s.serve(ctx, func() ([]net.Listener, error) { // it ends with ctx alone
				l, err := cfg.ListenAway(ctx, at)
				return []net.Listener{l}, err
			})
		})
	})
	return g.Wait()
}

type server struct {
	Config
	certs *certificates
}

// serve serves at what listen opens, until ctx ends.
func (s *server) serve(ctx context.Context, listen func() ([]net.Listener, error)) error {
	for {
		listeners, err := listen()
		if err == nil {
			err = webserver.Serve(ctx, webserver.Config{Listeners: listeners, Certificate: s.certs.get, Handler: s.Handler, Log: s.Log.Named("rapi")})
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		s.Log.Warn("RAPI is not served over the network; trying again", zap.Uint16("port", s.Self.Ports.RAPI), zap.Error(err))
		if err := task.Pause(ctx, listenRetry); err != nil {
			return err
		}
	}
}

// followAddress runs serve at the cluster address for as long as this node is master
// by the state, whether or not noded has taken the address already.
func (s *server) followAddress(ctx context.Context, serve func(context.Context, netip.AddrPort)) error {
	var at netip.AddrPort
	end := func() {}
	defer func() { end() }()
	for {
		changed := s.Raft.Watch() // before State, so that no change is missed
		if now := s.clusterAddress(); now != at {
			end()
			at = now
			end = func() {}
			if at.IsValid() {
				end = begin(ctx, func(ctx context.Context) { serve(ctx, at) })
			}
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// begin runs do in the background. The caller must call end, which waits for it.
func begin(ctx context.Context, do func(context.Context)) (end func()) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		do(ctx)
	}()
	return func() { cancel(); <-done }
}

// clusterAddress is where this node must serve beside its own addresses; invalid if
// nowhere. A masterd that listens on all addresses has the cluster address among them.
func (s *server) clusterAddress() netip.AddrPort {
	st := s.Raft.State()
	a := st.Params.MasterAddress
	if len(s.Addresses) == 0 || a == nil || st.Master != s.Self.UUID || slices.Contains(s.Addresses, a.Address.Addr()) {
		return netip.AddrPort{}
	}
	return netip.AddrPortFrom(a.Address.Addr(), s.Self.Ports.RAPI)
}

// ListenAway listens on an address that this machine may not have yet.
func ListenAway(ctx context.Context, addr netip.AddrPort) (net.Listener, error) {
	lc := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) error {
		var err error
		// IPv6 sockets take the same flag.
		if e := c.Control(func(fd uintptr) { err = syscall.SetsockoptInt(int(fd), syscall.SOL_IP, syscall.IP_FREEBIND, 1) }); e != nil {
			return e
		}
		return err
	}}
	return lc.Listen(ctx, "tcp", addr.String())
}
