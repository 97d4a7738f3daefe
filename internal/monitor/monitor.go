package monitor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"go.uber.org/zap"
)

// Default ports of the daemons' monitoring endpoints.
const (
	NodedPort   = 1814
	MasterdPort = 1815
)

// Resource limits and timeouts of the monitoring server.
const (
	maxConns     = 16
	maxScrapes   = 4 // maximum number of concurrent scrapes
	headerBytes  = 8 << 10
	readTimeout  = 5 * time.Second
	writeTimeout = 30 * time.Second
	idleTimeout  = 2 * time.Minute
	retryDelay   = 10 * time.Second
)

// Config configures a Server. The functions are called at each request, must not block,
// and may be called concurrently.
type Config struct {
	Addr    netip.AddrPort // address to listen on; the zero value disables monitoring
	Clients []netip.Prefix // remote clients that may read all metrics
	Common  func() Common
	Descs   []Desc // the metrics that Collect may add
	Collect func(Add)

	// Ready returns nil if the daemon can do its work, and otherwise the reason why it cannot.
	Ready func() error

	// Fault describes a problem that keeps the daemon from working and that a restart would not fix. It
	// returns "" if there is no such problem. Fault may be nil.
	Fault func() string

	// Listen opens the server's listener. If it is nil, the server listens on TCP.
	Listen func(ctx context.Context, addr string) (net.Listener, error)
	Log    *zap.Logger
}

// Server is the monitoring endpoint of a daemon.
type Server struct {
	cfg           Config
	local, public http.Handler
}

// New returns a server. It fails only if metric descriptions conflict.
func New(cfg Config) (*Server, error) {
	if cfg.Listen == nil {
		cfg.Listen = func(ctx context.Context, addr string) (net.Listener, error) {
			return new(net.ListenConfig).Listen(ctx, "tcp", addr)
		}
	}

	s := &Server{cfg: cfg}
	public := &collector{publicDescs, func(add Add) { c := cfg.Common(); c.public(add) }}
	own := &collector{append(commonDescs[:len(commonDescs):len(commonDescs)], cfg.Descs...), func(add Add) {
		c := cfg.Common()
		c.local(add)
		cfg.Collect(add)
	}}

	var err error
	if s.public, err = handler(public); err != nil {
		return nil, err
	}
	s.local, err = handler(public, own, collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return s, err
}

// NewHandler returns the handler of the server that New would return, for a caller that serves it itself.
func NewHandler(cfg Config) (http.Handler, error) {
	s, err := New(cfg)
	if err != nil {
		return nil, err
	}
	return s.Handler(), nil
}

func handler(list ...prometheus.Collector) (http.Handler, error) {
	r := prometheus.NewRegistry()
	for _, c := range list {
		if err := r.Register(c); err != nil {
			return nil, fmt.Errorf("register metrics: %w", err)
		}
	}
	return promhttp.HandlerFor(r, promhttp.HandlerOpts{
		DisableCompression:  true,
		MaxRequestsInFlight: maxScrapes,
		ErrorHandling:       promhttp.HTTPErrorOnError,
	}), nil
}

// DefaultAddr returns the default monitoring address for a daemon that listens on addrs. It uses
// addrs[0] if that is a loopback address, as when several nodes share a machine, and otherwise
// 127.0.0.1.
func DefaultAddr(addrs []netip.Addr, port uint16) netip.AddrPort {
	if len(addrs) > 0 && addrs[0].IsLoopback() {
		return netip.AddrPortFrom(addrs[0], port)
	}
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), port)
}

// ParseAddr parses the value of the configuration key metrics_address. An empty string yields the zero
// address, which disables monitoring. A nil pointer selects the default. That is normally DefaultAddr,
// but if remote clients are configured, it is an address that these clients can reach.
func ParseAddr(text *string, addrs []netip.Addr, port uint16, clients ...netip.Prefix) (netip.AddrPort, error) {
	switch {
	case text == nil && len(clients) > 0:
		if len(addrs) > 0 {
			return netip.AddrPortFrom(addrs[0], port), nil
		}
		return netip.AddrPortFrom(netip.IPv4Unspecified(), port), nil // for 0.0.0.0, Go listens on IPv6 as well
	case text == nil:
		return DefaultAddr(addrs, port), nil
	case *text == "":
		return netip.AddrPort{}, nil
	}

	a, err := netip.ParseAddrPort(*text)
	if err != nil || a.Port() == 0 {
		return a, fmt.Errorf("metrics_address: %q is not ADDRESS:PORT, such as \"127.0.0.1:%d\"", *text, port)
	}
	return a, nil
}

// Run serves until ctx ends. If the port is in use, it tries again.
func (s *Server) Run(ctx context.Context) error {
	if !s.cfg.Addr.IsValid() {
		<-ctx.Done()
		return context.Cause(ctx)
	}

	for said := false; ; said = true {
		err := s.serve(ctx)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}

		if !said {
			s.cfg.Log.Warn("monitoring is not served; trying again", zap.Stringer("address", s.cfg.Addr), zap.Error(err))
		}
		select {
		case <-time.After(retryDelay):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

func (s *Server) serve(ctx context.Context) error {
	l, err := s.cfg.Listen(ctx, s.cfg.Addr.String())
	if err != nil {
		return err
	}

	quiet, _ := zap.NewStdLogAt(s.cfg.Log, zap.DebugLevel) // fails only for unknown levels
	server := &http.Server{
		Handler:           s.Handler(),
		MaxHeaderBytes:    headerBytes,
		ErrorLog:          quiet,
		ReadHeaderTimeout: readTimeout,
		ReadTimeout:       readTimeout,
		WriteTimeout:      writeTimeout,
		IdleTimeout:       idleTimeout,
	}

	served := make(chan error, 1)
	go func() { served <- server.Serve(newBounded(l, maxConns)) }()
	select {
	case err = <-served:
		return errors.Join(err, server.Close())
	case <-ctx.Done():
		err = server.Close()
		<-served
		return err
	}
}

// Handler returns the HTTP handler, which tests call directly.
func (s *Server) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /metrics", func(w http.ResponseWriter, r *http.Request) {
		if fromHere(r) || s.isListedClient(r) {
			s.local.ServeHTTP(w, r)
			return
		}
		s.public.ServeHTTP(w, r)
	})

	mux.HandleFunc("GET /healthz", s.serveHealth)
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, r *http.Request) {
		switch err := cmp.Or(s.cfg.Ready(), s.findFault()); {
		case err == nil:
			writeText(w, http.StatusOK, "ok")
		case fromHere(r):
			writeText(w, http.StatusServiceUnavailable, "not ready: "+err.Error())
		default:
			writeText(w, http.StatusServiceUnavailable, "not ready")
		}
	})
	return mux
}

// serveHealth handles /healthz. It responds with 200 even if Config.Fault reports a problem, because an
// error status would make a supervisor restart the daemon, which would not help.
func (s *Server) serveHealth(w http.ResponseWriter, r *http.Request) {
	switch err := s.findFault(); {
	case err == nil:
		writeText(w, http.StatusOK, "ok")
	case fromHere(r):
		writeText(w, http.StatusOK, "degraded: "+err.Error())
	default:
		writeText(w, http.StatusOK, "degraded")
	}
}

func (s *Server) findFault() error {
	if s.cfg.Fault == nil {
		return nil
	}
	if text := s.cfg.Fault(); text != "" {
		return errors.New(text)
	}
	return nil
}

func writeText(w http.ResponseWriter, status int, text string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(status)
	_, _ = w.Write([]byte(text + "\n")) // an error means that the client has gone
}

// isListedClient reports whether a request comes from one of Config.Clients.
func (s *Server) isListedClient(r *http.Request) bool {
	from, err := netip.ParseAddrPort(r.RemoteAddr)
	return err == nil && slices.ContainsFunc(s.cfg.Clients, func(p netip.Prefix) bool { return p.Contains(from.Addr().Unmap().WithZone("")) })
}

// fromHere reports whether a request comes from this machine.
func fromHere(r *http.Request) bool {
	from, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil {
		return false
	}
	if from.Addr().Unmap().IsLoopback() {
		return true
	}

	at, ok := r.Context().Value(http.LocalAddrContextKey).(net.Addr)
	if !ok {
		return false
	}
	to, err := netip.ParseAddrPort(at.String())
	return err == nil && from.Addr().Unmap() == to.Addr().Unmap()
}
