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
	"rolekey/internal/report/pending"
	"rolekey/noded/sshd"
	"rolekey/noded/sshprobe"
	"rolekey/sshkeys"
)

// NoteFile is the name of a marker file in the node directory. It exists while a change of sshd's
// AuthorizedKeysCommand is unfinished.
const NoteFile = "sshd-reload"

// Config holds the parameters and dependencies of a Command.
type Config struct {
	SSHD    *sshd.Server
	Paths   paths.Layout
	Program string           // path of the noded program for sshd to run
	From    netip.Addr       // source address for test logins; if zero, the system chooses one
	DialSSH sshprobe.Network // connects to sshd; nil means this machine's network
	// Reload makes sshd read its configuration again.
	Reload func(ctx context.Context, pidFile string) error
	Now    func() time.Time
	Log    *zap.Logger
	Step   func(name string) error // called before each step of a change; an error aborts the change
}

// Command manages the AuthorizedKeysCommand setting of this machine's sshd. Follow and Withdraw change
// the setting, and must not run concurrently with each other or with Expose. The other methods may be
// called at any time.
type Command struct {
	cfg          Config
	baits        baits
	wakeup       chan struct{} // wakes Watch when a test of sshd ends or a postponed reload is due
	terminations []time.Time   // the last times at which noded terminated a socket-activated sshd

	mu          sync.Mutex
	loaded      bool
	want        bool          // whether the cluster wanted ssh_authorize=command at the last Follow
	answer      int           // the last seen value of sshd.Settings.Answer
	fingerprint string        // the last seen value of sshd.Settings.Fingerprint
	installed   bool          // this noded process has written the drop-in and reloaded sshd
	asks        bool          // sshd is considered to ask noded for keys
	proven      bool          // a test login by this process has confirmed that sshd asks noded
	round       int           // incremented to invalidate the results of earlier tests of sshd
	trial       *trial        // the current test of sshd, until Follow takes its result; may be nil
	problem     error         // why the cluster's ssh_authorize setting is not in effect
	retry       time.Time     // earliest time of the next attempt; zero for the first attempt
	pause       time.Duration // length of the last back-off delay
	postponed   time.Time     // when a postponed reload of sshd is due; zero if none is postponed
	info        authInfo
}

// New returns a Command for cfg. It does not change sshd's configuration yet.
func New(cfg Config) *Command { return &Command{cfg: cfg, wakeup: make(chan struct{}, 1)} }

// State reports whether sshd asks noded for keys. problem, if not nil, explains why the cluster's
// ssh_authorize setting is not in effect or could not be confirmed.
func (c *Command) State() (asks bool, problem error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.asks, c.problem
}

// ListPending returns the unfinished work on sshd: a switch of its key source or a test login that has
// not succeeded yet, or a postponed reload.
func (c *Command) ListPending() []pending.Work {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.problem != nil {
		return pending.Report(pending.SSHD, "", c.problem.Error())
	}
	return pending.ReportIf(c.trial != nil || !c.postponed.IsZero(), pending.SSHD)
}

// Recheck discards the results of earlier checks, so that the next calls of Follow and Expose test sshd
// again.
func (c *Command) Recheck() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.startOver()
	c.info = authInfo{}
}

// wanted reports whether the cluster's settings say that sshd should ask noded for keys. The setting is
// in the roster; if v has no roster, wanted returns the current state, so that nothing changes.
func (c *Command) wanted(v *candmap.View) bool {
	if v.Roster == nil {
		asks, _ := c.State()
		return asks
	}
	return sshd.Managed(v) && v.Roster.SSH().Authorize == cluster.AuthorizeCommand
}

// Replaces reports whether AuthorizedKeysCommand replaces authorized_keys: sshd asks noded for keys,
// and the cluster still wants that. If so, the caller must leave the cluster's keys out of
// authorized_keys.
func (c *Command) Replaces(v *candmap.View, set *sshd.Settings) bool {
	if !c.wanted(v) {
		return false
	}

	kc := c.keyCommand(set)
	text, err := kc.Render()

	c.mu.Lock()
	defer c.mu.Unlock()

	right := err == nil && sshkeys.HasDropIn(c.cfg.Paths.SSHDDropIn(), text)
	if set.Fingerprint != c.fingerprint {
		c.fingerprint = set.Fingerprint
		c.startOver()
	}
	if set.Answer != c.answer {
		// Test again, because a restarted sshd may have other options. noded's own reloads of sshd lead
		// here, too.
		c.answer = set.Answer
		c.proven = false
	}

	if !c.loaded {
		c.loaded = true
		c.asks = right && !atomicfile.Exists(c.markerPath())
	}
	if (c.asks || c.installed) && !right {
		c.asks = false
		c.startOver()
		c.cfg.Log.Warn("somebody has changed the drop-in that makes sshd ask noded; it is written again")
	}

	return c.asks
}

func (c *Command) markerPath() string { return filepath.Join(c.cfg.Paths.NodeDir(), NoteFile) }

func (c *Command) keyCommand(set *sshd.Settings) sshkeys.KeyCommand {
	k := sshkeys.KeyCommand{Account: set.Account.Name, Program: c.cfg.Program}
	if root := c.cfg.Paths.Root; root != "" {
		k.Args = append(k.Args, "--root", root)
	}
	k.Args = append(k.Args, "authorized-keys", "--")
	return k
}

// recordResult stores the result of an attempt to switch sshd's key source. If problem is not nil, it delays
// the next attempt by retryAfter.
func (c *Command) recordResult(asks, proven bool, problem error) {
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

// addressOf returns the address and port at which other nodes reach this node's sshd, or a loopback
// address if the roster lists none.
func addressOf(v *candmap.View, node cluster.NodeID, set *sshd.Settings) netip.AddrPort {
	if v.Roster != nil {
		if n := v.Roster.Node(node); n != nil && len(n.Addresses) > 0 {
			return netip.AddrPortFrom(n.Addresses[0], n.Ports.SSH)
		}
	}
	return netip.AddrPortFrom(netip.IPv6Loopback(), set.Port)
}
