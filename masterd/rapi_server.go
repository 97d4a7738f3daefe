package masterd

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"sync/atomic"
	"syscall"
	"time"

	"go.uber.org/zap"

	"rolekey/internal/task"
	"rolekey/internal/webserver"
	"rolekey/masterd/state"
)

// The code in rapi_server*.go serves the remote API over HTTPS while this node is a master candidate.
// It listens on masterd's own addresses and, while this node is the master, also on the cluster
// address.

// listenRetry is how long the server waits before it tries again to listen.
const listenRetry = 5 * time.Second

// rapiServerRaft gives access to the replicated state, from which the server reads the current master and the
// cluster address.
type rapiServerRaft interface {
	State() *state.State
	Watch() <-chan struct{}
}

// rapiServerConfig configures the server. All fields except Addresses and IsClockAgreed are required.
type rapiServerConfig struct {
	Handler   http.Handler
	Self      *membership
	Raft      rapiServerRaft
	Known     func() (*state.State, error) // returns the state from which the TLS certificate is built
	Addresses []netip.Addr                 // the addresses that masterd listens on; empty if it listens on all
	Listen    func(ctx context.Context, port uint16) ([]net.Listener, error)

	// listenAway listens on an IP address that may not be assigned to this machine yet.
	ListenAway func(ctx context.Context, addr netip.AddrPort) (net.Listener, error)
	Now        func() time.Time
	Log        *zap.Logger

	// IsClockAgreed reports whether the time returned by Now is confirmed by other nodes. A certificate
	// that is not valid yet is replaced only if IsClockAgreed returns true.
	IsClockAgreed func() bool
}

// runRAPIServer serves the remote API until ctx is canceled. If it cannot listen, for example because the port is
// in use, it keeps retrying.
func runRAPIServer(ctx context.Context, cfg rapiServerConfig) error {
	s := &server{rapiServerConfig: cfg, certs: &certificates{state: cfg.Known, self: cfg.Self, now: cfg.Now, isClockAgreed: cfg.IsClockAgreed}}

	g := task.New(ctx)
	g.Go("own addresses", func(ctx context.Context) error {
		return s.serve(ctx, func() ([]net.Listener, error) { return cfg.Listen(ctx, cfg.Self.Ports.RAPI) })
	})

	g.Go("cluster address", func(ctx context.Context) error {
		return s.followAddress(ctx, func(ctx context.Context, at netip.AddrPort) {
			// The error can be ignored, because serve returns only when ctx is canceled.
			_ = s.serve(ctx, func() ([]net.Listener, error) {
				l, err := cfg.ListenAway(ctx, at)
				return []net.Listener{l}, err
			})
		})
	})

	return g.Wait()
}

type server struct {
	rapiServerConfig
	certs   *certificates
	address atomic.Pointer[heldAddress] // nil unless this node holds the cluster address, or has just lost it
}

// serve serves the remote API until ctx is canceled. The callback opens the listeners. After a failure,
// serve waits and opens them again.
func (s *server) serve(ctx context.Context, listen func() ([]net.Listener, error)) error {
	for {
		listeners, err := listen()
		if err == nil {
			err = webserver.Serve(ctx, webserver.Config{Listeners: listeners, Certificate: s.certs.get, Handler: s, Log: s.Log.Named("rapi")})
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}

		s.Log.Warn("RAPI is not served over the network; trying again", zap.Uint16("port", s.Self.Ports.RAPI), zap.Error(err))
		if err := task.Pause(ctx, listenRetry, nil); err != nil {
			return err
		}
	}
}

// begin runs the callback in a new goroutine. The caller must call the returned function, which cancels
// the callback's context and waits for the goroutine to finish.
func begin(ctx context.Context, do func(context.Context)) (end func()) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		do(ctx)
	}()
	return func() { cancel(); <-done }
}

// listenAway listens on an IP address that may not be assigned to this machine yet.
func listenAway(ctx context.Context, addr netip.AddrPort) (net.Listener, error) {
	lc := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) error {
		var err error
		// The IPv4 option IP_FREEBIND also works on IPv6 sockets.
		if e := c.Control(func(fd uintptr) { err = syscall.SetsockoptInt(int(fd), syscall.SOL_IP, syscall.IP_FREEBIND, 1) }); e != nil {
			return e
		}
		return err
	}}
	return lc.Listen(ctx, "tcp", addr.String())
}
