package sshcommand

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"

	"rolekey/internal/atomicfile"
	"rolekey/noded/processes"
	"rolekey/noded/sshd"
	"rolekey/sshkeys"
)

// errForeignCommand says that the administrator uses AuthorizedKeysCommand.
var errForeignCommand = errors.New("sshd_config has an AuthorizedKeysCommand of its own")

// enable makes sshd ask noded and tests that it does. An sshd that asked before counts as
// asking until a test proves the contrary.
func (c *Command) enable(ctx context.Context, set *sshd.Settings, at netip.AddrPort, logins processes.LoginFilter, asked bool) {
	if !asked {
		if err := c.install(ctx, set); err != nil {
			c.settle(false, false, errors.Join(fmt.Errorf("authorized_keys stays in use: %w", err), c.Withdraw(ctx)))
			return
		}
	}
	conclusive, err := c.test(ctx, set, at, asked)
	switch {
	case err == nil:
		if !asked {
			drainLogins(ctx, logins)
		}
		err = c.unmark()
		c.settle(err == nil, err == nil, err)
	case !conclusive:
		c.settle(asked, false, fmt.Errorf("cannot find out whether sshd asks noded: %w", err))
	case asked: // first the keys return to authorized_keys; then the next attempt starts anew
		c.settle(false, false, fmt.Errorf("the keys return to authorized_keys: %w", err))
		c.Recheck()
	default:
		c.settle(false, false, errors.Join(fmt.Errorf("authorized_keys stays in use: %w", err), c.Withdraw(ctx)))
	}
}

// test finds out whether sshd asks noded, and no other program. conclusive says that
// another attempt would end in the same way.
func (c *Command) test(ctx context.Context, set *sshd.Settings, at netip.AddrPort, asked bool) (conclusive bool, err error) {
	if asked {
		if err := c.checkForeign(ctx, set); err != nil {
			return errors.Is(err, errForeignCommand), err
		}
	}
	return c.prove(ctx, set, at)
}

// install writes the drop-in and makes sshd read it, unless the administrator has
// configured something else.
func (c *Command) install(ctx context.Context, set *sshd.Settings) error {
	kc := c.keyCommand(set)
	text, err := kc.Render()
	if err == nil {
		err = sshkeys.CheckProgram(kc.Program)
	}
	if err != nil {
		return err
	}
	if err := c.checkForeign(ctx, set); err != nil {
		return err
	}
	path := c.cfg.Paths.SSHDDropIn()
	if sshkeys.MissingDir(path) {
		return notIncluded(path)
	}
	if err := c.mark(); err != nil {
		return err
	}
	if err := c.cfg.Step("sshd drop-in"); err != nil {
		return err
	}
	if err := sshkeys.WriteDropIn(path, text); err != nil {
		return err
	}
	if err := c.checkIncluded(ctx, set, path); err != nil {
		return err
	}
	return c.reload(ctx, set.PidFile())
}

// checkIncluded asks sshd again about each kind of login, and reports one for which the
// drop-in has no effect.
func (c *Command) checkIncluded(ctx context.Context, set *sshd.Settings, path string) error {
	kc := c.keyCommand(set)
	line, err := kc.Line()
	if err != nil {
		return err
	}
	for _, q := range c.cfg.SSHD.Questions() {
		conf, err := c.cfg.SSHD.Program(ctx).Ask(ctx, q.Login)
		if err != nil {
			return err
		}
		if conf.Source.Command != line {
			return notIncluded(path)
		}
	}
	return nil
}

func notIncluded(path string) error {
	return fmt.Errorf("sshd_config does not include %s: put this line at its beginning: Include %s", path, filepath.Join(filepath.Dir(path), "*.conf"))
}

// checkForeign reports an AuthorizedKeysCommand of the administrator's, for any kind of
// login.
func (c *Command) checkForeign(ctx context.Context, set *sshd.Settings) error {
	kc := c.keyCommand(set)
	own, err := kc.Line()
	if err != nil {
		return err
	}
	asked := map[sshkeys.Login]bool{}
	for _, q := range c.cfg.SSHD.Questions() {
		found := q.Answer.Source.Command
		// Where ours is in force it may hide another one.
		if l := q.Login.Besides(); (found == "" || found == own) && !asked[l] {
			asked[l] = true
			other, err := c.cfg.SSHD.Program(ctx).Ask(ctx, l)
			if err != nil {
				return err
			}
			found = other.Source.Command
		}
		if found != "" && found != own {
			return fmt.Errorf("%w (%.200s), which Rolekey leaves as it is", errForeignCommand, found)
		}
	}
	return nil
}

// Withdraw makes sshd stop asking noded. The keys must be in authorized_keys before.
func (c *Command) Withdraw(ctx context.Context) error {
	if !c.leftover() {
		return nil
	}
	if err := c.mark(); err != nil {
		return err
	}
	if err := c.cfg.Step("sshd withdraw"); err != nil {
		return err
	}
	if err := atomicfile.Remove(c.cfg.Paths.SSHDDropIn()); err != nil {
		return fmt.Errorf("stop sshd from asking noded for keys: %w", err)
	}
	if err := c.cfg.Step("sshd withdrawn"); err != nil {
		return err
	}
	if err := c.reloadOwn(ctx); err != nil {
		return fmt.Errorf("stop sshd from asking noded for keys: %w", err)
	}
	return c.unmark()
}

// reloadOwn finds out which sshd to reload.
func (c *Command) reloadOwn(ctx context.Context) error {
	account, err := c.cfg.SSHD.Account()
	if err != nil {
		return err
	}
	conf, err := c.cfg.SSHD.Program(ctx).Ask(ctx, sshkeys.Login{User: account.Name})
	if err != nil {
		return err
	}
	return c.reload(ctx, conf.Source.PidFile)
}

// leftover reports whether sshd was told to ask, or may have been.
func (c *Command) leftover() bool {
	return atomicfile.Exists(c.cfg.Paths.SSHDDropIn()) || atomicfile.Exists(c.note())
}

// reload makes sshd read its configuration again. It checks the configuration first, because
// a mistake in it would end sshd.
func (c *Command) reload(ctx context.Context, pidFile string) error {
	if err := c.cfg.SSHD.Program(ctx).Check(ctx); err != nil {
		return err
	}
	if err := c.cfg.Step("sshd reload"); err != nil {
		return err
	}
	if err := c.cfg.Reload(ctx, pidFile); err != nil {
		return fmt.Errorf("reload sshd: %w", err)
	}
	return c.cfg.Step("sshd reloaded")
}

// ownMachine reports whether every sshd of the machine is this node's. In a development
// cluster other nodes share the machine.
func (c *Command) ownMachine() bool { return c.cfg.Paths.Root == "" }

// mark notes that sshd may not have read its configuration, and unmark that it has.
func (c *Command) mark() error { return mark(c.note(), c.cfg.Paths.NodeDir()) }

func mark(note, dir string) error {
	if atomicfile.Exists(note) || !atomicfile.Exists(dir) {
		return nil
	}
	return atomicfile.Write(note, nil, atomicfile.Durable(0o600))
}

func (c *Command) unmark() error { return atomicfile.Remove(c.note()) }
