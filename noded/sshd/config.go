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
//
// The comments of the fields are the text of docs/reference/configuration.rst.
type Overrides struct {
	// The file in which noded maintains root's authorized keys. By default noded asks sshd which file it
	// reads.
	AuthorizedKeys string `toml:"authorized_keys"`
	// The file in which noded maintains the host keys of the nodes. The default is ".ssh/known_hosts" in the
	// home directory of "ssh.user".
	KnownHosts string `toml:"known_hosts"`
	// The account whose SSH files noded maintains. The default is root, or the daemon's own user if it does
	// not run as root, as in a test cluster. If the setting is deleted or names no existing account, a node
	// keeps the account that last worked; to return to root, set "root".
	User string `toml:"user"`
	// The home directory of the account in "ssh.user", if it differs from the one in the user database.
	Home string `toml:"home"`
	// The files that hold sshd's public host keys. By default noded asks sshd.
	HostKeys []string `toml:"host_keys"`
	// The path of the sshd program. The default is /usr/sbin/sshd.
	SSHD string `toml:"sshd"`
	// The configuration file of sshd, if it is not sshd's default.
	SSHDConfig string `toml:"sshd_config"`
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
