package rpc

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gorilla/mux"
	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/pki"
)

// ServerConfig configures a Server. Its functions are called often and concurrently, and must not
// block.
type ServerConfig struct {
	Listeners   []net.Listener                   // plain listeners without TLS; the server closes them
	Certificate func() (*tls.Certificate, error) // returns the current server certificate
	Roots       func() *pki.Roots                // returns the trusted CAs, or nil to reject all client certificates
	View        func() *candmap.View             // returns the current map and roster
	Fresh       func() bool                      // reports whether the current map's lease is still valid

	// Evicted reports whether the local administrator has made this node refuse a candidate. If it is
	// nil, no candidate is evicted.
	Evicted func(cluster.NodeID) bool

	// Terms stores the newest Stamp that the server has accepted. It is required if any method is
	// mutating.
	Terms TermStore

	// Refused is called for every refused call, without a rate limit, so it must limit its own output.
	// It may be nil.
	Refused func(Refusal)

	// Served is called for each mutating call that succeeded. It may be nil.
	Served func(Served)

	// Left is called when a connection from an authenticated node has closed. It must not block, and
	// may be nil.
	Left func(cluster.NodeID)

	Log    *zap.Logger         // nil disables logging
	Node   func() cluster.Name // returns this node's name for error replies; may be nil
	Now    func() time.Time    // nil means time.Now
	Limits Limits              // zero fields take their value from DefaultLimits

	// Called is invoked for each call that passes authorization, before its handler runs. It must not
	// block, and may be nil.
	Called func(*Request)
}

// Listen opens TCP listeners for a ServerConfig. If one address fails, it opens
// none.
func Listen(ctx context.Context, addrs []netip.AddrPort) ([]net.Listener, error) {
	var lc net.ListenConfig
	var list []net.Listener
	for _, a := range addrs {
		l, err := lc.Listen(ctx, "tcp", a.String())
		if err != nil {
			for _, open := range list {
				err = errors.Join(err, open.Close())
			}
			return nil, fmt.Errorf("listen for calls: %w", err)
		}
		list = append(list, &portListener{TCPListener: l.(*net.TCPListener)})
	}
	return list, nil
}

// Server serves the RPC methods of one daemon to the callers that the candidate map authorizes.
//
// A peer can lose its role while its connection is open. So the server checks the peer against the
// current map in the handshake (handshake.go), for each call (serve.go), and before each change
// (Effect). When a newer map changes a peer's rights, Revoke closes that peer's connections. revoke.go
// explains why Revoke misses no call.
type Server struct {
	cfg       ServerConfig
	limits    Limits
	log       *zap.Logger
	router    *mux.Router
	conns     *registry
	slots     *slots
	bodyQueue *bodyQueue
	auditor   *auditor
	terms     sync.RWMutex // read-locked while Effect makes a change; write-locked to store a newer Stamp

	shortened    chan struct{} // wakes enforceDeadlines when a deadline has been moved earlier
	shortestCall time.Duration // the shortest timeout of any registered method; constant once Run starts
	served       atomic.Bool
}

// NewServer returns a server that takes ownership of cfg.Listeners. Call Run to serve, or Close to
// release a server that will never run.
func NewServer(cfg ServerConfig) (*Server, error) {
	if len(cfg.Listeners) == 0 || cfg.Certificate == nil || cfg.Roots == nil || cfg.View == nil || cfg.Fresh == nil {
		return nil, errors.New("make RPC server: listeners, certificate, roots, view and freshness are required")
	}

	if cfg.Log == nil {
		cfg.Log = zap.NewNop()
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.Node == nil {
		cfg.Node = func() cluster.Name { return "" }
	}

	s := &Server{cfg: cfg, limits: cfg.Limits.withDefaults(), log: cfg.Log, router: mux.NewRouter()}
	s.conns = newRegistry(&s.limits)
	s.slots = newSlots(&s.limits)
	s.auditor = newAuditor()
	s.bodyQueue = newBodyQueue()
	s.shortened = make(chan struct{}, 1)

	s.router.NotFoundHandler = http.HandlerFunc(s.notFound)
	s.router.MethodNotAllowedHandler = http.HandlerFunc(s.refuseVerb)
	return s, nil
}

// Close closes the listeners and all connections, and waits for the calls in flight. It causes Run to
// return.
func (s *Server) Close() error {
	var errs []error
	for _, l := range s.cfg.Listeners {
		if err := ignoreClosed(l.Close()); err != nil {
			errs = append(errs, err)
		}
	}
	s.conns.closeAll()
	return errors.Join(errs...)
}

// Run serves until ctx is done, then closes the listeners and connections, and returns when the last
// call has ended. It can be called only once.
func (s *Server) Run(ctx context.Context) error {
	if !s.served.CompareAndSwap(false, true) {
		return errors.New("serve RPC: already served")
	}

	server := s.httpServer(ctx)
	errs := make(chan error, len(s.cfg.Listeners))
	var tasks sync.WaitGroup
	running, stop := context.WithCancel(ctx)
	for _, l := range s.cfg.Listeners {
		gate := &gateListener{Listener: l, srv: s, next: make(chan accepted), done: running.Done()}
		tasks.Go(gate.acceptAll)
		tasks.Go(func() { errs <- server.Serve(gate) })
	}
	tasks.Go(func() { s.enforceDeadlines(running) })

	var err error
	select {
	case <-ctx.Done():
	case err = <-errs:
	}

	stop()
	// Close the sockets first, because http would send GOAWAY to each peer and wait for it.
	err = errors.Join(ignoreClosed(err), s.Close(), ignoreClosed(server.Close()))
	tasks.Wait()
	return err
}

func ignoreClosed(err error) error {
	if errors.Is(err, http.ErrServerClosed) || errors.Is(err, net.ErrClosed) {
		return nil
	}
	return err
}

// httpServer returns the http.Server that serves the calls. Its only timeout is for reading request
// headers; enforceDeadlines enforces the other timeouts.
func (s *Server) httpServer(ctx context.Context) *http.Server {
	quiet, _ := zap.NewStdLogAt(s.log, zap.DebugLevel) // fails only for unknown levels
	return &http.Server{
		Handler:           s.router,
		TLSConfig:         &tls.Config{NextProtos: protocols}, // only enables HTTP/2; gateListener does the handshakes
		ReadHeaderTimeout: s.limits.Handshake,
		MaxHeaderBytes:    s.limits.HeaderBytes,
		ErrorLog:          quiet,
		BaseContext:       func(net.Listener) context.Context { return context.WithoutCancel(ctx) },
		ConnContext:       connContext,
		HTTP2: &http.HTTP2Config{
			MaxConcurrentStreams:          s.limits.Streams,
			MaxReceiveBufferPerConnection: 1 << 20,
			MaxReceiveBufferPerStream:     256 << 10,
		},
	}
}

var protocols = []string{"h2", "http/1.1"}

// tlsConfig returns the TLS configuration of one connection. It issues no tickets,
// so no session is resumed, and VerifyConnection sees the current certificate of
// the peer on each connection.
func (s *Server) tlsConfig(c *conn) *tls.Config {
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		NextProtos:             protocols,
		GetCertificate:         s.certificate,
		ClientAuth:             tls.RequestClientCert,
		VerifyConnection:       c.verify,
		SessionTicketsDisabled: true,
		Time:                   s.cfg.Now,
	}
}

func (s *Server) certificate(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	return s.cfg.Certificate()
}

// isFreshFor reports whether the map's lease is still valid. For a method that does not depend on the
// lease, it returns true without checking.
func (s *Server) isFreshFor(m *Method) bool {
	return m.Stale || m.Tier < TierCandidate || s.cfg.Fresh()
}
