package sshcommand

import (
	"context"
	"errors"
	"fmt"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/finding/fault"
	"rolekey/internal/finding/textform"
	"rolekey/internal/slack"
	"rolekey/internal/task"
)

const (
	changeTime = 10 * time.Second // for a change of the drop-ins, and for a trial
	switchWait = 2 * time.Second  // how long a map waits for a switch; the master waits for three
	retryAfter = 25 * time.Second // after a failure

	// After sshd was reloaded in vain the pause doubles, from the first to the longest.
	firstBackOff   = 5 * time.Minute
	longestBackOff = 6 * time.Hour
)

var errUnderWay error = fault.Fault{Code: fault.SSHDTrial, Text: textform.NodeSSHDTrial}

// Follow makes sshd ask noded or not, as the roster says. The caller must have written
// authorized_keys by the last answer of Replaces. It must do so again if Follow returns
// true: then that answer has changed. A switch that takes long goes on in the background,
// and a later call completes it; see Watch.
func (c *Command) Follow(ctx context.Context, v *candmap.View, node cluster.NodeID) (changed bool) {
	want := c.wanted(v)
	c.mu.Lock()
	if want != c.want {
		c.want, c.problem = want, nil
		c.startOver()
	}
	due := !c.cfg.Now().Before(c.retry)
	asks := c.asks
	proven := c.proven
	c.mu.Unlock()
	if !due || (want && asks && proven) {
		return false
	}
	ctx, cancel := slack.WithTimeout(context.WithoutCancel(ctx), changeTime)
	defer cancel()
	if !want {
		c.disable(ctx)
		return false
	}
	c.enable(ctx, v, node)
	now, _ := c.State()
	return now != asks
}

func (c *Command) disable(ctx context.Context) {
	c.endTrial()
	if !c.leftover() || c.postponeReload() {
		c.settle(false, false, nil)
		return
	}
	c.settle(false, false, c.Withdraw(ctx))
}

// enable makes sshd ask noded and tests that it does. It waits for the test only at the first
// attempt.
func (c *Command) enable(ctx context.Context, v *candmap.View, node cluster.NodeID) {
	c.mu.Lock()
	t := c.trial
	round := c.round
	deadline := time.Now()
	if !c.asks && c.retry.IsZero() {
		deadline = deadline.Add(slack.Add(switchWait))
	}
	c.mu.Unlock()
	if t != nil && t.round == round {
		deadline = time.Time{}
	} else {
		t = c.beginAttempt(ctx, v, node, round)
	}
	if t == nil {
		return
	}
	if !t.awaitEnd(deadline) {
		c.noteUnderWay()
		return
	}
	c.endTrial()
	c.conclude(ctx, t)
}

// beginAttempt installs the drop-in unless sshd has read it, and starts a trial. It returns nil
// if it does not get that far.
func (c *Command) beginAttempt(ctx context.Context, v *candmap.View, node cluster.NodeID, round int) *trial {
	c.endTrial()
	set, err := c.cfg.SSHD.Settings(ctx)
	if err != nil {
		return nil // the files of keys report it
	}

	c.mu.Lock()
	asks, installed := c.asks, c.installed
	c.mu.Unlock()

	if asks || installed { // sshd may have got a command by its options meanwhile
		if err := c.checkForeign(ctx, set); errors.Is(err, errForeignCommand) {
			installed = false
			if asks {
				c.returnToFile(err)
				return nil
			}
		}
	}

	if !asks && !installed {
		if c.postponeReload() {
			c.noteUnderWay()
			return nil
		}
		if err := c.install(ctx, set); err != nil {
			c.settle(false, false, fmt.Errorf("authorized_keys stays in use: %w", err))
			return nil
		}
	}

	return c.startTrial(ctx, target{set, addressOf(v, node, set), c.selectLogins(v, node), asks}, round)
}

// noteUnderWay reports an unfinished switch, unless an earlier attempt left a better reason.
func (c *Command) noteUnderWay() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.asks && c.problem == nil {
		c.problem = errUnderWay
	}
}

// conclude acts on the result of a trial. An sshd that asked before counts as asking until a
// trial proves the contrary.
func (c *Command) conclude(ctx context.Context, t *trial) {
	switch {
	case t.err == nil:
		err := c.unmark()
		c.settle(err == nil, err == nil, err)
	case !t.conclusive:
		c.settle(t.asked, false, fmt.Errorf("cannot find out whether sshd asks noded: %w", t.err))
	case t.asked:
		c.returnToFile(t.err)
	default:
		err := fmt.Errorf("authorized_keys stays in use: %w; systemctl reload rolekey-noded tries again", t.err)
		c.settle(false, false, errors.Join(err, c.Withdraw(ctx)))
		c.backOff()
	}
}

// returnToFile has the keys written to authorized_keys first; then the next attempt starts anew.
func (c *Command) returnToFile(why error) {
	c.settle(false, false, fmt.Errorf("the keys return to authorized_keys: %w", why))
	c.Recheck()
}

// backOff delays the next attempt, because each one reloads sshd twice.
func (c *Command) backOff() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pause = task.Backoff{First: firstBackOff, Max: longestBackOff}.Next(c.pause)
	c.retry = c.cfg.Now().Add(c.pause)
}

// startOver makes the next attempt due, whatever earlier ones found. c.mu is held.
func (c *Command) startOver() {
	c.round++
	c.proven = false
	c.installed = false
	c.retry = time.Time{}
	c.pause = 0
}
