package masterd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/input/strictoml"
	"rolekey/internal/monitor"
	"rolekey/internal/paths"
	"rolekey/internal/tpm"
	"rolekey/masterd/consensus"
	"rolekey/masterd/lock"
	"rolekey/masterd/rapiserver"
	"rolekey/rpc"
)

// Config is what masterd reads from masterd.toml, and what tests replace.
type Config struct {
	Paths     paths.Layout
	Addresses []netip.Addr // to listen on and to call from; empty: all, and the system's choice
	LogLevel  zapcore.Level
	// MetricsAddress is where /metrics, /healthz and /readyz are; zero: nowhere.
	MetricsAddress netip.AddrPort
	metricsClients []netip.Prefix // other machines that get all metrics

	Timing consensus.Timing // zero: consensus.DefaultTiming
	Log    *zap.Logger      // nil: none
	Now    func() time.Time // nil: time.Now

	// The outside world; nil means this machine's own.
	Clocks      func() candmap.Clocks
	Listen      func(ctx context.Context, addrs []netip.AddrPort) ([]net.Listener, error)
	ListenAway  func(ctx context.Context, addr netip.AddrPort) (net.Listener, error) // on an address that may not be here yet
	Dial        func(ctx context.Context, from netip.Addr, to netip.AddrPort) (net.Conn, error)
	ListenLocal func(path string, mode os.FileMode) (net.Listener, error)
	DialLocal   func(ctx context.Context, path string) (net.Conn, error) // not used; programs of release 5cb99ee set it

	Crash func(step string) error // for tests: called before each write to disk, and can make it fail

	Credentials string                // folder with what the service manager decrypted; "": none
	InMemory    func(dir string) bool // whether a folder is lost with a reboot; nil: as the kernel says
}

// lock configures the lock of the keyring.
func (c *Config) lock() lock.Config {
	l := lock.Config{Paths: c.Paths, InMemory: c.InMemory, Step: c.Crash, Log: c.Log.Named("lock")}
	if c.Credentials != "" {
		l.Credential = filepath.Join(c.Credentials, tpm.CredentialName)
	}
	return l
}

// withDefaults replaces empty fields by what this machine offers.
func (c Config) withDefaults() Config {
	if c.Clocks == nil {
		c.Clocks = candmap.SystemClocks
	}
	if c.Listen == nil {
		c.Listen = rpc.Listen
	}
	if c.ListenAway == nil {
		c.ListenAway = rapiserver.ListenAway
	}
	if c.ListenLocal == nil {
		c.ListenLocal = paths.ListenUnix
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.Crash == nil {
		c.Crash = func(string) error { return nil }
	}
	if c.Log == nil {
		c.Log = zap.NewNop()
	}
	return c
}

// file is masterd.toml.
type file struct {
	// The IP addresses on which the daemon listens and from which it connects. By default it listens on all
	// addresses.
	Addresses strictoml.Addresses `toml:"addresses"`
	// How much the daemon logs: "debug", "info" (the default), "warn" or "error".
	LogLevel string `toml:"log_level"`
	// The address and port at which the daemon serves /metrics, /healthz and /readyz. An empty string turns
	// these pages off. By default they are served on the loopback address; see docs/reference.rst#ports.
	Metrics *string `toml:"metrics_address"`
	// The IP addresses or networks of other machines that may read all metrics, such as a central Prometheus.
	// By default there are none. If you list any, metrics_address defaults to the first of "addresses", or
	// else to all addresses.
	MetricsClients strictoml.Networks `toml:"metrics_clients"`
}

// LoadConfig reads masterd.toml below the root. A missing file means the
// defaults; an unknown key is an error that names its line.
func LoadConfig(at paths.Layout) (Config, error) {
	cfg := Config{Paths: at, LogLevel: zapcore.InfoLevel, MetricsAddress: monitor.DefaultAddr(nil, monitor.MasterdPort)}
	var f file
	err := strictoml.DecodeFile(at.MasterdConfig(), &f)
	if errors.Is(err, fs.ErrNotExist) {
		return cfg, nil
	}
	if err != nil {
		return Config{}, err
	}

	for _, a := range f.Addresses {
		if err := cluster.CheckAddr(a); err != nil {
			return Config{}, fmt.Errorf("%s: addresses: %w", at.MasterdConfig(), err)
		}
	}

	cfg.Addresses = f.Addresses
	cfg.metricsClients = f.MetricsClients
	if cfg.MetricsAddress, err = monitor.ParseAddr(f.Metrics, f.Addresses, monitor.MasterdPort, f.MetricsClients...); err != nil {
		return Config{}, fmt.Errorf("%s: %w", at.MasterdConfig(), err)
	}

	if f.LogLevel != "" {
		if cfg.LogLevel, err = zapcore.ParseLevel(f.LogLevel); err != nil {
			return Config{}, fmt.Errorf("%s: log_level: %w", at.MasterdConfig(), err)
		}
	}
	return cfg, nil
}

// bindAddress is the address from which masterd makes calls: its first own one, which
// firewalls of other nodes know. If it is invalid, the system chooses.
func (c *Config) bindAddress() netip.Addr {
	if len(c.Addresses) > 0 {
		return c.Addresses[0]
	}
	return netip.Addr{}
}

// listen listens on a port of masterd's own addresses.
func (c *Config) listen(ctx context.Context, port uint16) ([]net.Listener, error) {
	var addrs []netip.AddrPort
	for _, a := range c.listenAddresses() {
		addrs = append(addrs, netip.AddrPortFrom(a, port))
	}
	return c.Listen(ctx, addrs)
}

func (c *Config) listenAddresses() []netip.Addr {
	if len(c.Addresses) > 0 {
		return c.Addresses
	}
	return []netip.Addr{netip.IPv6Unspecified()}
}
