package sshcommand

import (
	"context"
	"errors"
	"fmt"

	"rolekey/internal/atomicfile"
	"rolekey/noded/sshd"
	"rolekey/sshkeys"
)

// errForeignCommand means that the administrator has configured another AuthorizedKeysCommand.
var errForeignCommand = errors.New("sshd_config has an AuthorizedKeysCommand of its own")

// install writes the AuthorizedKeysCommand drop-in and reloads sshd. It fails if the administrator has
// configured another command.
//
// After a failure, install removes the drop-in again. If sshd may already have loaded any version of
// the drop-in, install also reloads sshd after the removal.
func (c *Command) install(ctx context.Context, set *sshd.Settings) error {
	known := c.leftover()
	err := c.writeDropIn(ctx, set)
	if err != nil && !known {
		return errors.Join(err, atomicfile.Remove(c.cfg.Paths.SSHDDropIn()), c.unmark())
	}

	if err == nil {
		err = c.reload(ctx, set.PidFile())
	}
	if err != nil {
		return errors.Join(err, c.Withdraw(ctx))
	}

	c.setInstalled(true)
	return nil
}

func (c *Command) setInstalled(installed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.installed = installed
}

// writeDropIn writes the AuthorizedKeysCommand drop-in, and checks that it will take effect when sshd
// reloads.
func (c *Command) writeDropIn(ctx context.Context, set *sshd.Settings) error {
	kc := c.keyCommand(set)
	text, err := kc.Render()
	if err == nil {
		err = sshkeys.CheckProgram(kc.Program)
	}
	if err != nil {
		return err
	}

	if _, ok := set.AcceptedKeySpec(); !ok {
		return errNoKeyType
	}
	if err := c.checkForeign(ctx, set); err != nil {
		return err
	}

	path := c.cfg.Paths.SSHDDropIn()
	if exists, err := c.makeDropInDir(path); err != nil {
		return err
	} else if !exists {
		return c.explainUnread(ctx, path)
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

	return c.checkIncluded(ctx, set, path)
}

// checkIncluded checks that the drop-in at path takes effect. It queries sshd's configuration again,
// and returns an error unless every kind of login gets the drop-in's AuthorizedKeysCommand.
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
			return c.explainUnread(ctx, path)
		}
	}
	return nil
}

// checkForeign returns errForeignCommand if the administrator has configured another
// AuthorizedKeysCommand for any kind of login.
func (c *Command) checkForeign(ctx context.Context, set *sshd.Settings) error {
	kc := c.keyCommand(set)
	own, err := kc.Line()
	if err != nil {
		return err
	}

	asked := map[sshkeys.Login]bool{}
	for _, q := range c.cfg.SSHD.Questions() {
		found := q.Answer.Source.Command
		// noded's drop-in may mask an AuthorizedKeysCommand that the administrator has configured. To
		// find such a command, also query sshd about a login to which the drop-in does not apply.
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

// Withdraw removes the AuthorizedKeysCommand drop-in and reloads sshd, so that sshd stops asking noded
// for keys. The caller must first write the keys to authorized_keys.
func (c *Command) Withdraw(ctx context.Context) error {
	c.endTrial()
	c.setInstalled(false)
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

// reloadOwn reloads this node's sshd. To find the process, it looks up the path of the pid file in
// sshd's configuration.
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

// leftover reports whether sshd may be configured to ask noded for keys: either the drop-in exists, or
// the marker file of an unfinished change does.
func (c *Command) leftover() bool {
	return atomicfile.Exists(c.cfg.Paths.SSHDDropIn()) || atomicfile.Exists(c.markerPath())
}

// reload makes sshd read its configuration again. It validates the configuration first, because sshd
// exits if it reloads an invalid one.
func (c *Command) reload(ctx context.Context, pidFile string) error {
	if err := c.cfg.SSHD.Program(ctx).Check(ctx); err != nil {
		return err
	}
	if err := c.cfg.Step("sshd reload"); err != nil {
		return err
	}
	c.recordTermination(pidFile)
	if err := c.cfg.Reload(ctx, pidFile); err != nil {
		return fmt.Errorf("reload sshd: %w", err)
	}
	return c.cfg.Step("sshd reloaded")
}

// ownMachine reports whether this node has the machine to itself, so that every sshd on it belongs to
// this node. In a development cluster, several nodes share one machine.
func (c *Command) ownMachine() bool { return c.cfg.Paths.Root == "" }

// mark creates the marker file which records that sshd may not have loaded the latest change of the
// drop-in. unmark removes the file.
func (c *Command) mark() error { return mark(c.markerPath(), c.cfg.Paths.NodeDir()) }

func mark(note, dir string) error {
	if atomicfile.Exists(note) || !atomicfile.Exists(dir) {
		return nil
	}
	return atomicfile.Write(note, nil, atomicfile.Durable(0o600))
}

func (c *Command) unmark() error { return atomicfile.Remove(c.markerPath()) }
