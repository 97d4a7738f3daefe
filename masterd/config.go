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
	"rolekey/masterd/consensus"
	"rolekey/masterd/vault"
	"rolekey/rpc"
	"rolekey/seal/tpm"
)

// Config holds the settings from masterd.toml, and the dependencies that tests replace.
type Config struct {
	Paths paths.Layout

	// Addresses are the addresses to listen on; the first is also the source of outgoing calls. If it
	// is empty, masterd listens on all addresses, and the system chooses the source.
	Addresses []netip.Addr
	LogLevel  zapcore.Level

	// MetricsAddress is where masterd serves /metrics, /healthz and /readyz. The zero value turns them
	// off.
	MetricsAddress netip.AddrPort
	metricsClients []netip.Prefix // networks of the remote clients that may read all metrics

	Timing consensus.Timing // defaults to consensus.DefaultTiming
	Log    *zap.Logger      // nil disables logging
	Now    func() time.Time // defaults to time.Now

	// The functions from Clocks to ListenLocal give access to the clocks and the network. If one is
	// nil, the machine's real clocks or network are used.
	Clocks func() candmap.Clocks
	Listen func(ctx context.Context, addrs []netip.AddrPort) ([]net.Listener, error)

	// listenAway listens on an address that may not be assigned to this machine yet.
	ListenAway  func(ctx context.Context, addr netip.AddrPort) (net.Listener, error)
	Dial        func(ctx context.Context, from netip.Addr, to netip.AddrPort) (net.Conn, error)
	ListenLocal func(path string, mode os.FileMode) (net.Listener, error)

	// LimitProcessors, if not nil, is called when a candidate has come to rest. The function that it
	// returns is called when the rest ends.
	LimitProcessors func() (restore func())

	Crash func(step string) error // for tests: called before each write to disk, and can make it fail

	Credentials string                // directory of the credentials that systemd has decrypted; empty if none
	InMemory    func(dir string) bool // reports whether dir is lost at reboot; if nil, the kernel is asked
}

// lock returns the configuration for vault.Lock, which implements autolock for the keyring.
func (c *Config) lock() vault.LockConfig {
	l := vault.LockConfig{Paths: c.Paths, InMemory: c.InMemory, Step: c.Crash, Log: c.Log.Named("lock")}
	if c.Credentials != "" {
		l.Credential = filepath.Join(c.Credentials, tpm.CredentialName)
	}
	return l
}

// withDefaults returns a copy of c in which unset dependencies are replaced by their defaults.
func (c Config) withDefaults() Config {
	if c.LimitProcessors == nil {
		c.LimitProcessors = func() func() { return func() {} }
	}
	if c.Clocks == nil {
		c.Clocks = candmap.SystemClocks
	}
	if c.Listen == nil {
		c.Listen = rpc.Listen
	}
	if c.ListenAway == nil {
		c.ListenAway = listenAway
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

// file is the structure of masterd.toml.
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

// LoadConfig reads masterd.toml from its location in the given layout. If the file is missing,
// LoadConfig returns the defaults. An unknown key causes an error that includes the line number.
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

// bindAddress returns the source address for masterd's outgoing calls: the first configured address,
// which other nodes' firewalls expect. If none is configured, it returns the zero Addr, and the system
// chooses.
func (c *Config) bindAddress() netip.Addr {
	if len(c.Addresses) > 0 {
		return c.Addresses[0]
	}
	return netip.Addr{}
}

// listen opens listeners on port at each configured address, or at all addresses if none is configured.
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
