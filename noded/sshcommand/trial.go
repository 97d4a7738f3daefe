package sshcommand

import (
	"context"
	"errors"
	"net/netip"
	"time"

	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/internal/wake"
	"rolekey/noded/processes"
	"rolekey/noded/sshd"
)

// target is the sshd that a trial tests.
type target struct {
	set    *sshd.Settings
	at     netip.AddrPort
	logins processes.LoginFilter // those that need the keys in authorized_keys
	asked  bool                  // sshd counted as asking noded before
}

// trial tests whether sshd asks noded. That may take seconds and changes nothing, so it runs
// in the background, and no map waits for its end.
type trial struct {
	asked bool
	round int // Command.round at its start
	stop  context.CancelFunc
	done  chan struct{} // closed when the fields below are set

	conclusive bool // another trial would end in the same way
	err        error
}

func (c *Command) startTrial(ctx context.Context, to target, round int) *trial {
	ctx, stop := slack.WithTimeout(context.WithoutCancel(ctx), changeTime)
	t := &trial{asked: to.asked, round: round, stop: stop, done: make(chan struct{})}
	c.mu.Lock()
	c.trial = t
	c.mu.Unlock()
	go func() { // endTrial waits for it
		defer wake.Poke(c.news)
		defer close(t.done)
		t.err = task.CatchPanic(func() (err error) {
			t.conclusive, err = c.test(ctx, to)
			return err
		})
	}()
	return t
}

// test finds out whether sshd asks noded, and no other program.
func (c *Command) test(ctx context.Context, to target) (conclusive bool, err error) {
	if to.asked {
		if err := c.checkForeign(ctx, to.set); err != nil {
			return errors.Is(err, errForeignCommand), err
		}
	}
	if conclusive, err = c.prove(ctx, to.set, to.at); err == nil && !to.asked {
		drainLogins(ctx, to.logins)
	}
	return conclusive, err
}

// awaitEnd reports whether the trial has ended by the deadline.
func (t *trial) awaitEnd(deadline time.Time) bool {
	select {
	case <-t.done:
		return true
	default:
	}
	timer := time.NewTimer(time.Until(deadline))
	defer timer.Stop()
	select {
	case <-t.done:
		return true
	case <-timer.C:
		return false
	}
}

// endTrial stops the trial, if there is one, and forgets it.
func (c *Command) endTrial() {
	c.mu.Lock()
	t := c.trial
	c.trial = nil
	c.mu.Unlock()
	if t != nil {
		t.stop()
		<-t.done
	}
}

// Watch calls again whenever Follow or Expose has work to do that it could not wait for. When
// ctx ends, it stops what runs in the background.
func (c *Command) Watch(ctx context.Context, again func()) error {
	defer c.endTrial()
	for {
		select {
		case <-c.news:
			now := time.Now()
			again()
			c.endPostponement(now)
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
