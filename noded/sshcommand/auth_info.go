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

// noteAuthInfo is the name of a marker file in the node directory. It exists while the running sshd may
// not have loaded the setting ExposeAuthInfo yes.
const noteAuthInfo = "sshd-authinfo"

// authInfo is the state of sshd's ExposeAuthInfo setting, which makes sshd tell each session which key
// authenticated it. noded turns the setting on in a separate drop-in file, whether or not sshd asks
// noded for keys. The administrator may turn it on instead.
type authInfo struct {
	dropIn  bool      // whether the drop-in had the expected content after the last check
	answer  int       // the value of sshd.Settings.Answer at the last check
	problem error     // why sshd does not expose the sessions' keys; nil if it does
	retry   time.Time // earliest time of the next attempt after a failure
}

// Expose turns on sshd's ExposeAuthInfo for the managed account, so that noded can find out which key
// authenticated each session. If the cluster does not manage SSH, it calls Conceal instead. Like
// Follow, it must not run concurrently with other methods that change sshd's configuration.
func (c *Command) Expose(ctx context.Context, v *candmap.View, node cluster.NodeID) {
	if !sshd.Managed(v) {
		if err := c.Conceal(ctx); err != nil {
			c.cfg.Log.Warn("a drop-in of the cluster is left in sshd's configuration", zap.Error(err))
		}
		return
	}

	set, err := c.cfg.SSHD.CurrentFor(ctx, v, node)
	if err != nil || !set.Told() {
		return // the code that writes the key files reports the error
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
	c.recordAuthInfo(next)
}

// recordAuthInfo stores the result of an attempt to turn on ExposeAuthInfo, and logs a new problem.
func (c *Command) recordAuthInfo(next authInfo) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if next.problem != nil && fmt.Sprint(next.problem) != fmt.Sprint(c.info.problem) {
		c.cfg.Log.Warn("sshd does not tell by which keys sessions are made", zap.Error(next.problem))
	}
	c.info = next
}

// hasAuthInfo reports whether the ExposeAuthInfo drop-in exists and has the expected content.
func (c *Command) hasAuthInfo(set *sshd.Settings) bool {
	text, err := sshkeys.AuthInfoDropIn(set.Account.Name)
	return err == nil && sshkeys.HasDropIn(c.cfg.Paths.SSHDAuthInfo(), text)
}

func (c *Command) authInfo() authInfo {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.info
}

// Tells reports whether sshd's ExposeAuthInfo setting was on at the last check by Expose. With that
// setting, sshd tells each session which key authenticated the login. If the check found the setting
// off, the returned error gives the reason.
func (c *Command) Tells() (tells bool, problem error) {
	info := c.authInfo()
	return info.answer != 0 && info.problem == nil, info.problem
}

func (c *Command) noteAuthInfo() string { return filepath.Join(c.cfg.Paths.NodeDir(), noteAuthInfo) }

// applyAuthInfo writes the ExposeAuthInfo drop-in if possible. It reloads sshd after writing, and also
// when the setting has been turned on in another way, such as by the administrator.
//
// The first returned error explains why the setting is still off in sshd's configuration. The second is
// a failure of the attempt itself.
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
		// Remove the new drop-in again, so that it cannot keep sshd from starting.
		return nil, errors.Join(err, atomicfile.Remove(c.cfg.Paths.SSHDAuthInfo()))
	case err != nil:
		return nil, err
	case problem != nil:
		return problem, mark(c.noteAuthInfo(), c.cfg.Paths.NodeDir())
	}
	return nil, atomicfile.Remove(c.noteAuthInfo())
}

// writeAuthInfo writes the ExposeAuthInfo drop-in if that file is missing or outdated. A missing
// directory is created only if sshd_config would include the drop-in; otherwise nothing is written.
//
// If sshd does not support ExposeAuthInfo, writeAuthInfo returns errNoAuthInfo, because such an sshd
// would refuse to start with the drop-in.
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
	if exists, err := c.makeDropInDir(path); err != nil || !exists {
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

// Conceal removes the ExposeAuthInfo drop-in and reloads sshd. A failed reload is only logged, because
// it does no harm if sshd keeps exposing the sessions' keys.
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
