package sshcommand

import (
	"context"
	"errors"
	"fmt"

	"rolekey/internal/report/fault"
	"rolekey/noded/system"
	"rolekey/sshkeys"
)

var errNoAuthInfo = errors.New("sshd does not say that it has the setting ExposeAuthInfo, which came with OpenSSH 7.6")

// CheckAuthInfo returns an error that explains why ExposeAuthInfo is off in sshd's configuration. It
// returns nil if the setting is on, or will be once Expose has written its drop-in. It changes nothing,
// and works on a machine that is not in a cluster.
func (c *Command) CheckAuthInfo(ctx context.Context) error {
	set, err := c.cfg.SSHD.Current(ctx)
	if err != nil {
		return err
	}

	// Check for the drop-in before querying sshd, because Expose may write it in the meantime.
	hadDropIn := c.hasAuthInfo(set)
	problem, err := c.findHiding(ctx)
	if err != nil || problem == nil {
		return err
	}

	if errors.Is(problem, errNoAuthInfo) || hadDropIn || !c.includes(c.cfg.Paths.SSHDAuthInfo()) {
		return problem
	}
	if last := c.authInfo(); !last.retry.IsZero() {
		return last.problem // the drop-in could not be written
	}
	return nil
}

// findHiding queries sshd's configuration for each kind of login that its Match blocks distinguish. If
// ExposeAuthInfo is off for any of them, problem explains why. err is a failure to query sshd.
func (c *Command) findHiding(ctx context.Context) (problem, err error) {
	for _, q := range c.cfg.SSHD.Questions() {
		conf, err := c.cfg.SSHD.Program(ctx).Ask(ctx, q.Login)
		if err != nil {
			return nil, err
		}
		if conf.HidesKeys() != "" {
			return c.explainHiding(ctx, conf), nil
		}
	}
	return nil, nil
}

// explainHiding returns an error that says why ExposeAuthInfo is off in conf, and how to turn it on.
func (c *Command) explainHiding(ctx context.Context, conf sshkeys.Config) error {
	path := c.cfg.Paths.SSHDAuthInfo()
	cause := fault.Fault{Code: fault.SSHDSetup, Text: conf.HidesKeys(), Setting: "ExposeAuthInfo", Place: conf.At("ExposeAuthInfo")}

	switch {
	case !conf.KnowsAuthInfo():
		return errNoAuthInfo
	case conf.At("ExposeAuthInfo") != "":
		return fmt.Errorf("%w: change that to yes", cause)
	case (c.lacksInclude(ctx) || !c.includes(path)) && c.logsKeys(ctx, conf):
		cause.Code = fault.JournalOnly
		cause.Text = "noded identifies sessions by the journal alone, because sshd_config has no Include for its drop-in; " +
			"for a second source, put this line at the beginning of sshd_config: ExposeAuthInfo yes"
		return cause
	case c.lacksInclude(ctx) || c.includes(path):
		return fmt.Errorf("%w: put this line at the beginning of sshd_config: ExposeAuthInfo yes", cause)
	}
	return fmt.Errorf("%w, and %w", cause, c.explainUnread(ctx, path))
}

// logsKeys reports whether the systemd journal records the key of each login. That is not so if sshd
// requires several authentication methods, because it logs only the last one.
func (c *Command) logsKeys(ctx context.Context, conf sshkeys.Config) bool {
	host := system.OpenSystemd(c.cfg.Paths)
	return host != nil && !conf.IsQuiet() && !conf.DemandsSeveralMethods() && !c.cfg.SSHD.DemandsSeveralMethods() && host.HasJournal(ctx)
}
