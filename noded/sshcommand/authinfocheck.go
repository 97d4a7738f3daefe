package sshcommand

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"rolekey/sshkeys"
)

// CheckAuthInfo returns why sshd does not tell the keys of sessions. It returns nil if sshd
// does, or will when Expose has written the drop-in. It changes nothing and needs no cluster.
func (c *Command) CheckAuthInfo(ctx context.Context) error {
	set, err := c.cfg.SSHD.Current(ctx)
	if err != nil {
		return err
	}
	_, failed := c.Tells()
	for _, q := range c.cfg.SSHD.Questions() {
		conf, err := c.cfg.SSHD.Program(ctx).Ask(ctx, q.Login)
		switch {
		case err != nil:
			return err
		case !conf.KnowsAuthInfo():
			return errors.New("sshd does not say that it has the setting ExposeAuthInfo, which came with OpenSSH 7.6")
		case conf.HidesKeys() == "":
		case !c.includesAuthInfo(conf, c.cfg.SSHD.Files(set)[0]):
			return fmt.Errorf("sshd does not read %s, and %s", c.cfg.Paths.SSHDAuthInfo(), conf.HidesKeys())
		case c.hasAuthInfo(set):
			return errors.New(conf.HidesKeys())
		case failed != nil:
			return failed
		}
	}
	return nil
}

// includesAuthInfo reports whether sshd would read the drop-in. Some versions do not log their
// Include lines, so those of the main file count as well.
func (c *Command) includesAuthInfo(conf sshkeys.Config, mainFile string) bool {
	path, patterns := c.cfg.Paths.SSHDAuthInfo(), conf.Files()
	text, _ := os.ReadFile(mainFile)
	for line := range strings.Lines(string(text)) {
		if words := strings.Fields(line); len(words) > 1 && strings.EqualFold(words[0], "Include") {
			patterns = append(patterns, words[1:]...)
		}
	}
	return !sshkeys.MissingDir(path) && slices.ContainsFunc(patterns, func(p string) bool {
		if p = strings.Trim(p, `"`); !filepath.IsAbs(p) {
			p = filepath.Join("/etc/ssh", p)
		}
		matches, _ := filepath.Match(p, path)
		return matches
	})
}
