package noded

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"rolekey/candmap"
	"rolekey/candmap/gossip"
	"rolekey/cluster"
	"rolekey/internal/input/strictoml"
	"rolekey/internal/monitor"
	"rolekey/internal/paths"
	"rolekey/noded/enroll"
	"rolekey/noded/masterip"
	"rolekey/noded/sshcommand"
	"rolekey/noded/sshd"
	"rolekey/noded/system"
	"rolekey/noded/units"
	"rolekey/rpc"
)

// Config holds the settings from noded.toml, and the dependencies that tests can replace.
type Config struct {
	Paths paths.Layout
	// Addresses are the local addresses to listen on; outgoing calls use the first. If it is empty,
	// noded listens on all addresses and the system chooses the source address.
	Addresses []netip.Addr
	Ports     cluster.Ports // fields that are zero default to cluster.DefaultPorts
	LogLevel  zapcore.Level
	SSH       sshd.Overrides
	// MetricsAddress is the address that serves /metrics, /healthz and /readyz. The zero value disables
	// them.
	MetricsAddress netip.AddrPort
	metricsClients []netip.Prefix        // networks of other machines that may read all metrics
	Log            *zap.Logger           // nil disables logging
	Now            func() time.Time      // defaults to time.Now
	Clocks         func() candmap.Clocks // defaults to candmap.SystemClocks

	// AddProcessor, if not nil, is called before a search of the audit logs, and the function that it returns
	// is called afterwards. It lets Go use one more processor, so that other work need not wait for the search.
	AddProcessor func() (remove func())

	// The following fields let tests replace the network and the operating system. If a field is nil,
	// the real implementation is used.
	Listen      func(ctx context.Context, addrs []netip.AddrPort) ([]net.Listener, error)
	Dial        func(ctx context.Context, from netip.Addr, to netip.AddrPort) (net.Conn, error)
	DialSSH     func(ctx context.Context, from netip.Addr, to netip.AddrPort) (net.Conn, error) // connects to sshd for test logins
	ListenLocal func(path string, mode os.FileMode) (net.Listener, error)
	DialLocal   func(ctx context.Context, path string) (net.Conn, error)
	Gossip      gossip.Network
	FileTime    func(path string) (time.Time, error) // returns a file's modification time, on the same clock as Now
	Kernel      masterip.Kernel                      // adds the cluster address to a network device
	Processes   system.ProcDir                       // process table to search for SSH logins; defaults to /proc
	Program     string                               // program for sshd's AuthorizedKeysCommand; defaults to this executable
	ReloadSSHD  func(ctx context.Context, pidFile string) error
	ReloadUnit  func(ctx context.Context, unit string) error // reloads a systemd unit; if nil, Units does it
	// Units controls systemd. If both Units and ReloadUnit are nil, this machine's systemd is used.
	Units system.UnitManager
	// ShowsHostKeys returns nil if the sshd at the given address presents the given host keys.
	ShowsHostKeys func(ctx context.Context, at netip.AddrPort, keys []cluster.SSHKey) error
	Unwatched     bool // disables inotify watches for file changes

	askSSHPort           bool                         // no SSH port was configured, so query sshd for it
	simulated            bool                         // the network is simulated, so checks of the real machine are skipped
	listMachineAddresses func() ([]netip.Addr, error) // lists this machine's IP addresses
}

// file is the structure into which noded.toml is decoded.
type file struct {
	// The IP addresses on which the daemon listens and from which it connects. By default it listens on all
	// addresses. When the machine becomes a node, the cluster records these addresses as the node's, unless
	// you specify others with --address. Other nodes accept the node's SSH key only from the recorded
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
	Ports          filePorts          `toml:"ports"`
	SSH            sshd.Overrides     `toml:"ssh"`
}

type filePorts struct {
	// The TCP port of noded.
	Noded uint16 `toml:"noded"`
	// The TCP port on which masterd serves other nodes.
	Masterd uint16 `toml:"masterd"`
	// The TCP and UDP port on which nodes tell each other about new candidate maps.
	Gossip uint16 `toml:"gossip"`
	// The TCP port of the remote API.
	RAPI uint16 `toml:"rapi"`
	// The TCP port of sshd. If you do not set it, noded asks sshd for its port, and uses the default only if
	// that fails.
	SSH uint16 `toml:"ssh"`
}

// LoadConfig reads noded.toml from its place in the given layout. It returns the defaults if the file
// is missing. An unknown key causes an error that includes the line number.
func LoadConfig(at paths.Layout) (Config, error) {
	cfg := Config{Paths: at, LogLevel: zapcore.InfoLevel, MetricsAddress: monitor.DefaultAddr(nil, monitor.NodedPort)}
	path := at.NodedConfig()

	var f file
	err := strictoml.DecodeFile(path, &f)
	if errors.Is(err, fs.ErrNotExist) {
		return cfg, cfg.complete()
	}
	if err != nil {
		return Config{}, err
	}

	cfg.Addresses = f.Addresses
	cfg.Ports = cluster.Ports(f.Ports)
	cfg.SSH = f.SSH
	cfg.metricsClients = f.MetricsClients
	if cfg.MetricsAddress, err = monitor.ParseAddr(f.Metrics, f.Addresses, monitor.NodedPort, f.MetricsClients...); err != nil {
		return Config{}, fmt.Errorf("%s: %w", path, err)
	}

	if f.LogLevel != "" {
		if cfg.LogLevel, err = zapcore.ParseLevel(f.LogLevel); err != nil {
			return Config{}, fmt.Errorf("%s: log_level: %w", path, err)
		}
	}

	if err := cfg.complete(); err != nil {
		return Config{}, fmt.Errorf("%s: %w", path, err)
	}
	return cfg, nil
}

// complete fills in the default ports, and validates the addresses, ports and SSH settings.
func (c *Config) complete() error {
	for i, a := range c.Addresses {
		if err := cluster.CheckAddr(a); err != nil {
			return fmt.Errorf("addresses: %w", err)
		}
		for _, b := range c.Addresses[:i] {
			if a == b {
				return fmt.Errorf("addresses: %s is listed twice", a)
			}
		}
	}
	if len(c.Addresses) > candmap.MaxAddresses {
		return fmt.Errorf("addresses: %d, the limit is %d", len(c.Addresses), candmap.MaxAddresses)
	}

	c.askSSHPort = c.askSSHPort || c.Ports.SSH == 0
	d := cluster.DefaultPorts
	for _, p := range []struct{ have, def *uint16 }{
		{&c.Ports.Noded, &d.Noded},
		{&c.Ports.Masterd, &d.Masterd},
		{&c.Ports.Gossip, &d.Gossip},
		{&c.Ports.RAPI, &d.RAPI},
		{&c.Ports.SSH, &d.SSH},
	} {
		if *p.have == 0 {
			*p.have = *p.def
		}
	}

	if !c.Ports.Valid() {
		return errors.New("ports: one port is used twice")
	}
	return c.SSH.Check()
}

func (c *Config) sshd() sshd.Config {
	return sshd.Config{Paths: c.Paths, Overrides: c.SSH, Addresses: c.Addresses, Port: c.Ports.SSH, FixedPort: !c.askSSHPort, Log: c.Log}
}

// setDefaultDependencies sets unset dependencies, such as Listen and ReloadSSHD, to their real implementations.
func (c *Config) setDefaultDependencies() {
	c.simulated = c.Listen != nil
	if !c.simulated {
		c.Listen = rpc.Listen
	}

	if c.ListenLocal == nil {
		c.ListenLocal = paths.ListenUnix
	}
	if c.DialLocal == nil {
		c.DialLocal = paths.DialUnix
	}

	if c.Program == "" {
		c.Program, _ = os.Executable() // empty on error; an empty path is not given to sshd
	}
	if c.ReloadSSHD == nil {
		// If Paths.Root is set, several nodes share this machine. The sshd processes of the other nodes
		// must then be left alone.
		own := c.Paths.Root == ""
		c.ReloadSSHD = func(_ context.Context, pidFile string) error { return sshcommand.Reload(pidFile, own) }
	}

	if c.ReloadUnit == nil && c.Units == nil {
		c.Units = units.NewManager(c.Paths)
	}

	if c.listMachineAddresses == nil {
		c.listMachineAddresses = enroll.MachineAddresses
	}
	if c.FileTime == nil {
		c.FileTime = fileTime
	}
}

func fileTime(path string) (time.Time, error) {
	info, err := os.Lstat(path)
	if err != nil {
		return time.Time{}, err
	}
	return info.ModTime(), nil
}

func (c *Config) now() time.Time {
	if c.Now != nil {
		return c.Now()
	}
	return time.Now()
}

func (c *Config) clocks() func() candmap.Clocks {
	if c.Clocks != nil {
		return c.Clocks
	}
	return candmap.SystemClocks
}

// bindAddress returns the source address for outgoing connections, which is the address that other
// nodes' sshd and firewalls see. It returns the zero Addr if the system should choose.
func (c *Config) bindAddress() netip.Addr {
	if len(c.Addresses) > 0 {
		return c.Addresses[0]
	}
	return netip.Addr{}
}
