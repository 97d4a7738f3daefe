package sshcommand

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/slack"
	"rolekey/noded/sshd"
	"rolekey/sshkeys"
)

// noteAuthInfo marks that the sshd that runs may not have ExposeAuthInfo in force, in the folder
// of the node's identity.
const noteAuthInfo = "sshd-authinfo"

// authInfo is the setting ExposeAuthInfo of this machine's sshd. With it sshd tells each
// session by which key it was made. noded sets it in a drop-in of its own, whether sshd asks
// noded for keys or not. The administrator may set it instead.
type authInfo struct {
	dropIn  bool      // the drop-in was right after the last look
	answer  int       // Settings.Answer at the last look
	problem error     // why sshd does not tell
	retry   time.Time // the earliest time of the next attempt
}

// Expose makes sshd tell by which keys the sessions of the account were made, if the cluster
// manages SSH. Like Follow it must not run at the same time as other changes.
func (c *Command) Expose(ctx context.Context, v *candmap.View, node cluster.NodeID) {
	if !sshd.Managed(v) {
		if err := c.Conceal(ctx); err != nil {
			c.cfg.Log.Warn("a drop-in of the cluster is left in sshd's configuration", zap.Error(err))
		}
		return
	}

	set, err := c.cfg.SSHD.CurrentFor(ctx, v, node)
	if err != nil || !set.Told() {
		return // the files of keys report an error
	}

	last := c.authInfo()
	if (last.answer == set.Answer && last.dropIn == c.hasAuthInfo(set) && (last.retry.IsZero() || c.cfg.Now().Before(last.retry))) || c.postponeReload() {
		return
	}

	ctx, cancel := slack.WithTimeout(context.WithoutCancel(ctx), changeTime)
	defer cancel()
	next := authInfo{answer: set.Answer}
	if next.problem, err = c.applyAuthInfo(ctx, set); err != nil {
		next.problem = err
		next.retry = c.cfg.Now().Add(retryAfter)
	}
	next.dropIn = c.hasAuthInfo(set)
	c.settleAuthInfo(next)
}

// settleAuthInfo notes the result of an attempt.
func (c *Command) settleAuthInfo(next authInfo) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if next.problem != nil && fmt.Sprint(next.problem) != fmt.Sprint(c.info.problem) {
		c.cfg.Log.Warn("sshd does not tell by which keys sessions are made", zap.Error(next.problem))
	}
	c.info = next
}

// hasAuthInfo reports whether the drop-in is right.
func (c *Command) hasAuthInfo(set *sshd.Settings) bool {
	text, err := sshkeys.AuthInfoDropIn(set.Account.Name)
	return err == nil && sshkeys.HasDropIn(c.cfg.Paths.SSHDAuthInfo(), text)
}

func (c *Command) authInfo() authInfo {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.info
}

// Tells reports whether sshd tells by which keys sessions were made. problem says why not.
func (c *Command) Tells() (tells bool, problem error) {
	info := c.authInfo()
	return info.answer != 0 && info.problem == nil, info.problem
}

func (c *Command) noteAuthInfo() string { return filepath.Join(c.cfg.Paths.NodeDir(), noteAuthInfo) }

// applyAuthInfo writes the drop-in where it can, and has sshd read its configuration when that
// has come to say ExposeAuthInfo yes, by whatever means. problem says why it does not.
func (c *Command) applyAuthInfo(ctx context.Context, set *sshd.Settings) (problem, err error) {
	wrote, err := c.writeAuthInfo(set)
	if err == nil {
		problem, err = c.findHiding(ctx)
	}
	if err == nil && (wrote || (problem == nil && atomicfile.Exists(c.noteAuthInfo()))) {
		err = c.reload(ctx, set.PidFile())
	}
	switch {
	case err != nil && wrote:
		return nil, errors.Join(err, atomicfile.Remove(c.cfg.Paths.SSHDAuthInfo())) // it must not keep sshd from starting
	case err != nil:
		return nil, err
	case problem != nil:
		return problem, mark(c.noteAuthInfo(), c.cfg.Paths.NodeDir())
	}
	return nil, atomicfile.Remove(c.noteAuthInfo())
}

// writeAuthInfo writes the drop-in, unless it is right or has no folder. An sshd that does not
// know the setting would refuse to start.
func (c *Command) writeAuthInfo(set *sshd.Settings) (wrote bool, err error) {
	path := c.cfg.Paths.SSHDAuthInfo()
	text, err := sshkeys.AuthInfoDropIn(set.Account.Name)
	if err != nil || sshkeys.HasDropIn(path, text) {
		return false, err
	}
	for _, q := range c.cfg.SSHD.Questions() {
		if !q.Answer.KnowsAuthInfo() {
			return false, errNoAuthInfo
		}
	}
	if exists, err := c.makeFolder(path); err != nil || !exists {
		return false, err
	}
	if err := mark(c.noteAuthInfo(), c.cfg.Paths.NodeDir()); err != nil {
		return false, err
	}
	if err := c.cfg.Step("authinfo drop-in"); err != nil {
		return false, err
	}
	return true, sshkeys.WriteDropIn(path, text)
}

// Conceal takes the drop-in for ExposeAuthInfo away. An sshd that has not heard of that
// yet tells more than it must, and does no harm.
func (c *Command) Conceal(ctx context.Context) error {
	path := c.cfg.Paths.SSHDAuthInfo()
	if !atomicfile.Exists(path) {
		return atomicfile.Remove(c.noteAuthInfo())
	}
	if err := atomicfile.Remove(path); err != nil {
		return err
	}
	if err := c.reloadOwn(ctx); err != nil {
		c.cfg.Log.Warn("sshd goes on telling by which keys sessions are made", zap.Error(err))
	}
	return atomicfile.Remove(c.noteAuthInfo())
}
