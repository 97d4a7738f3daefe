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
	Addresses []netip.Addr // of this node; empty: all addresses of the machine
	Port      uint16       // of sshd, if its configuration names none
	FixedPort bool         // Port is right even if the configuration names another one
	Log       *zap.Logger
}

// Overrides replace what sshd says about itself.
type Overrides struct {
	AuthorizedKeys string   // may have the tokens of AuthorizedKeysFile; empty: ask sshd
	KnownHosts     string   // empty: .ssh/known_hosts in the home
	User           string   // empty: root, or the daemon's own user
	Home           string   // empty: the user's
	HostKeys       []string // files with public keys; empty: ask sshd
	SSHD           string   // empty: /usr/sbin/sshd
	SSHDConfig     string   // empty: sshd's own default
}

// Check reports a path that is not absolute.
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
