package sshcommand

import (
	"context"
	"net/netip"
	"path/filepath"
	"sync"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/paths"
	"rolekey/noded/sshd"
	"rolekey/sshkeys"
)

const (
	// NoteFile is the name of the note that marks an unfinished change, in the folder of
	// the node's identity.
	NoteFile = "sshd-reload"

	changeTime = 10 * time.Second // for a whole change
	retryAfter = 25 * time.Second // after a failure
)

// Config says how sshd is told to ask noded.
type Config struct {
	SSHD    *sshd.Server
	Paths   paths.Layout
	Program string     // noded, as sshd starts it
	From    netip.Addr // this node's address; zero: the system chooses one
	// Reload makes sshd read its configuration again.
	Reload func(ctx context.Context, pidFile string) error
	Now    func() time.Time
	Log    *zap.Logger
	Step   func(name string) error // is called before each step of a change; an error ends the change
}

// Command is the setting AuthorizedKeysCommand of this machine's sshd. Follow and Withdraw
// change it, and must not run at the same time. The other methods may be called at any
// time.
type Command struct {
	cfg   Config
	baits baits

	mu      sync.Mutex
	loaded  bool
	answer  int       // Settings.Answer at the last look
	asks    bool      // sshd follows the drop-in
	proven  bool      // this run has tested that
	problem error     // why sshd does not follow the cluster's setting
	retry   time.Time // the earliest time of the next attempt
	info    authInfo
}

// New returns the setting. It changes nothing yet.
func New(cfg Config) *Command { return &Command{cfg: cfg} }

// State reports whether sshd asks noded for keys. problem says why that is not as the
// cluster wants it.
func (c *Command) State() (asks bool, problem error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.asks, c.problem
}

// Recheck has the next map test again whether sshd asks noded.
func (c *Command) Recheck() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.proven, c.retry = false, time.Time{}
	c.info = authInfo{}
}

// wanted reports whether the cluster wants sshd to ask. Without a roster nothing changes.
func (c *Command) wanted(v *candmap.View) bool {
	if v.Roster == nil {
		asks, _ := c.State()
		return asks
	}
	return sshd.Managed(v) && v.Roster.SSH().Authorize == cluster.AuthorizeCommand
}

// Replaces reports whether sshd asks noded and shall go on doing so. Then no key of the
// cluster belongs in authorized_keys.
func (c *Command) Replaces(v *candmap.View, set *sshd.Settings) bool {
	if !c.wanted(v) {
		return false
	}
	kc := c.keyCommand(set)
	text, err := kc.Render()
	c.mu.Lock()
	defer c.mu.Unlock()
	right := err == nil && sshkeys.HasDropIn(c.cfg.Paths.SSHDDropIn(), text)
	if set.Answer != c.answer {
		c.answer, c.proven, c.retry = set.Answer, false, time.Time{}
	}
	if !c.loaded {
		c.loaded, c.asks = true, right && !atomicfile.Exists(c.note())
	}
	if c.asks && !right {
		c.asks, c.proven, c.retry = false, false, time.Time{}
		c.cfg.Log.Warn("somebody has changed the drop-in that makes sshd ask noded; it is written again")
	}
	return c.asks
}

func (c *Command) note() string { return filepath.Join(c.cfg.Paths.NodeDir(), NoteFile) }

func (c *Command) keyCommand(set *sshd.Settings) sshkeys.KeyCommand {
	k := sshkeys.KeyCommand{Account: set.Account.Name, Program: c.cfg.Program}
	if root := c.cfg.Paths.Root; root != "" {
		k.Args = append(k.Args, "--root", root)
	}
	k.Args = append(k.Args, "authorized-keys", "--")
	return k
}

// Follow makes sshd ask noded or not, as the roster says. The caller must have written
// authorized_keys by the last answer of Replaces. It must do so again if Follow returns
// true: then that answer has changed.
func (c *Command) Follow(ctx context.Context, v *candmap.View, node cluster.NodeID) (changed bool) {
	want := c.wanted(v)
	c.mu.Lock()
	due, asks, proven := !c.cfg.Now().Before(c.retry), c.asks, c.proven
	c.mu.Unlock()
	if !due || want && asks && proven {
		return false
	}
	if !want && !c.leftover() {
		c.settle(false, false, nil)
		return false
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), changeTime)
	defer cancel()
	if !want {
		c.settle(false, false, c.Withdraw(ctx))
		return false
	}
	if set, err := c.cfg.SSHD.Settings(ctx); err == nil {
		c.enable(ctx, set, addressOf(v, node, set), c.selectLogins(v, node), asks)
	}
	now, _ := c.State()
	return now != asks
}

// settle notes the result of an attempt. After a problem the next attempt waits.
func (c *Command) settle(asks, proven bool, problem error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if problem != nil {
		c.retry = c.cfg.Now().Add(retryAfter)
		c.cfg.Log.Warn("sshd does not follow the cluster's ssh_authorize", zap.Error(problem))
	}
	if asks != c.asks {
		c.cfg.Log.Info("sshd takes the cluster's keys from another source", zap.Bool("asks noded", asks))
	}
	c.loaded, c.asks, c.proven, c.problem = true, asks, proven, problem
}

// addressOf returns where other nodes reach this node's sshd.
func addressOf(v *candmap.View, node cluster.NodeID, set *sshd.Settings) netip.AddrPort {
	if v.Roster != nil {
		if n := v.Roster.Node(node); n != nil && len(n.Addresses) > 0 {
			return netip.AddrPortFrom(n.Addresses[0], n.Ports.SSH)
		}
	}
	return netip.AddrPortFrom(netip.IPv6Loopback(), set.Port)
}
