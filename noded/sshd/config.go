package sshd

import (
	"fmt"
	"net/netip"
	"path/filepath"
	"strings"

	"go.uber.org/zap"

	"rolekey/internal/paths"
)

// Config describes this machine's sshd.
type Config struct {
	Paths     paths.Layout
	Overrides Overrides
	Addresses []netip.Addr // this node's addresses; empty means all addresses of the machine
	Port      uint16       // sshd's port, used if its configuration specifies none
	FixedPort bool         // use Port even if sshd's configuration specifies another port
	Log       *zap.Logger
}

// Overrides holds the settings from noded.toml that take precedence over the defaults and over what
// sshd reports.
type Overrides struct {
	// AuthorizedKeys is the file for the cluster's keys. It may contain the % tokens of sshd's
	// AuthorizedKeysFile. If it is empty, the file is taken from sshd's configuration.
	AuthorizedKeys string

	KnownHosts string   // path of known_hosts; defaults to .ssh/known_hosts in Home
	User       string   // account to manage; defaults to noded's own user, normally root
	Home       string   // home directory; defaults to that of User
	HostKeys   []string // public host key files; if empty, sshd's configuration decides
	SSHD       string   // path of the sshd program; defaults to /usr/sbin/sshd
	SSHDConfig string   // path of sshd_config; if empty, sshd uses its default
}

// Check returns an error if any path in o is not absolute.
func (o Overrides) Check() error {
	files := append([]string{strings.Replace(o.AuthorizedKeys, "%h/", "/", 1), o.KnownHosts, o.Home, o.SSHD, o.SSHDConfig}, o.HostKeys...)
	for _, f := range files {
		if f != "" && !filepath.IsAbs(f) {
			return fmt.Errorf("ssh: %q is not an absolute path", f)
		}
	}
	return nil
}

// bindAddress returns the address from which this node connects to others, or zero if
// the system chooses one.
func (c *Config) bindAddress() netip.Addr {
	if len(c.Addresses) > 0 {
		return c.Addresses[0]
	}
	return netip.Addr{}
}
