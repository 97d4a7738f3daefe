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

// ServerConfig is what a Server needs. Its functions are called often and
// concurrently, and must not block.
type ServerConfig struct {
	Listeners   []net.Listener                   // raw, without TLS; the server closes them
	Certificate func() (*tls.Certificate, error) // the one to present now
	Roots       func() *pki.Roots                // nil result: no client certificate is accepted
	View        func() *candmap.View             // in force now
	Fresh       func() bool                      // whether that is fresh
	Evicted     func(cluster.NodeID) bool        // reports whether local root has evicted a candidate; nil: none
	Terms       TermStore                        // needed if a method is mutating
	Audit       func(Refusal)                    // called for each refusal that is logged; may be nil
	Refused     func(Refusal)                    // called for every refusal, and must limit itself what it writes; may be nil
	Served      func(Served)                     // called for each mutating call that succeeded; may be nil
	Left        func(cluster.NodeID)             // called when a connection on which a node proved itself has ended; must return at once; may be nil
	Log         *zap.Logger                      // nil: none
	Node        func() cluster.Name              // this node's name, for refusals; nil: ""
	Now         func() time.Time                 // nil: time.Now
	Limits      Limits                           // zero fields: DefaultLimits
	Called      func(*Request)                   // called for each call that the gate allows; must return at once; may be nil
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

// Server serves the methods of one daemon, as far as the map allows.
//
// A connection can outlive the role of its peer. So the server checks the peer against the current
// map in the handshake (handshake.go), for each call (serve.go), and before each change (Effect). A
// newer map closes the connections that it affects, and revoke.go shows why no call escapes that.
type Server struct {
	cfg     ServerConfig
	limits  Limits
	log     *zap.Logger
	router  *mux.Router
	conns   *registry
	slots   *slots
	turns   *turns
	auditor *auditor
	terms   sync.RWMutex // shared: an effect runs; exclusive: the stamp is raised

	shortened    chan struct{} // wakes enforceDeadlines: a limit was shortened
	shortestCall time.Duration // the least time limit of a method; fixed once it serves
	served       atomic.Bool
}

// NewServer makes a server that owns the listeners. Run serves. Close ends a server
// that never ran.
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
	s.turns = newTurns()
	s.shortened = make(chan struct{}, 1)
	s.router.NotFoundHandler = http.HandlerFunc(s.notFound)
	s.router.MethodNotAllowedHandler = http.HandlerFunc(s.refuseVerb)
	return s, nil
}

// Addrs returns where the server listens.
func (s *Server) Addrs() []net.Addr {
	var list []net.Addr
	for _, l := range s.cfg.Listeners {
		list = append(list, l.Addr())
	}
	return list
}

// Close closes the listeners and all connections, and waits for the calls in
// flight. Run returns.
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

// Run serves until ctx ends, then closes everything and returns when the last
// call has ended. It runs once.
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

// httpServer sets only the time limit before the first call. enforceDeadlines enforces
// the others.
func (s *Server) httpServer(ctx context.Context) *http.Server {
	quiet, _ := zap.NewStdLogAt(s.log, zap.DebugLevel) // fails only for unknown levels
	return &http.Server{
		Handler:           s.router,
		TLSConfig:         &tls.Config{NextProtos: protocols}, // tells http to speak HTTP/2; see gateListener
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

// isFreshFor checks whether the map is fresh, but only if the method needs it.
func (s *Server) isFreshFor(m *Method) bool {
	return m.Stale || m.Tier < TierCandidate || s.cfg.Fresh()
}
