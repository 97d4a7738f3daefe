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
	"rolekey/internal/pending"
	"rolekey/noded/sshd"
	"rolekey/noded/sshprobe"
	"rolekey/sshkeys"
)

// NoteFile is the name of the note that marks an unfinished change, in the folder of the node's
// identity.
const NoteFile = "sshd-reload"

// Config says how sshd is told to ask noded.
type Config struct {
	SSHD    *sshd.Server
	Paths   paths.Layout
	Program string           // noded, as sshd starts it
	From    netip.Addr       // this node's address; zero: the system chooses one
	DialSSH sshprobe.Network // nil: this machine's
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
	news  chan struct{} // for Watch
	ends  []time.Time   // when noded has lately ended an sshd that systemd has to start again

	mu        sync.Mutex
	loaded    bool
	want      bool          // the cluster's setting at the last look
	answer    int           // Settings.Answer at the last look
	stamp     string        // Settings.Stamp at the last look
	installed bool          // this run has had sshd read the drop-in
	asks      bool          // sshd follows the drop-in
	proven    bool          // this run has tested that
	round     int           // grows whenever earlier trials cease to count
	trial     *trial        // nil: none runs or waits for Follow
	problem   error         // why sshd does not follow the cluster's setting
	retry     time.Time     // the earliest time of the next attempt; zero: it is the first
	pause     time.Duration // of the last back-off
	postponed time.Time     // until when a reload of sshd waits; zero: none does
	info      authInfo
}

// New returns the setting. It changes nothing yet.
func New(cfg Config) *Command { return &Command{cfg: cfg, news: make(chan struct{}, 1)} }

// State reports whether sshd asks noded for keys. problem says why that is not as the
// cluster wants it.
func (c *Command) State() (asks bool, problem error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.asks, c.problem
}

// ListPending reports a switch or a trial that has not succeeded yet, and a postponed reload.
func (c *Command) ListPending() []pending.Work {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.problem != nil {
		return pending.Report(pending.SSHD, "", c.problem.Error())
	}
	return pending.ReportIf(c.trial != nil || !c.postponed.IsZero(), pending.SSHD)
}

// Recheck has the next map test again whether sshd asks noded.
func (c *Command) Recheck() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.startOver()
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
	if set.Stamp != c.stamp {
		c.stamp = set.Stamp
		c.startOver()
	}
	if set.Answer != c.answer { // a new sshd may have other options; noded's own reloads cause that, too
		c.answer = set.Answer
		c.proven = false
	}

	if !c.loaded {
		c.loaded = true
		c.asks = right && !atomicfile.Exists(c.note())
	}
	if (c.asks || c.installed) && !right {
		c.asks = false
		c.startOver()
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
	c.loaded = true
	c.asks = asks
	c.proven = proven
	c.problem = problem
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
