package masterd

import (
	"errors"

	"go.uber.org/zap"

	"rolekey/internal/newer"
	"rolekey/masterd/state"
	"rolekey/seal"
)

// isNewer reports whether err is about state of a newer release.
func isNewer(err error) bool {
	return newer.Is(err) || errors.Is(err, state.ErrUnknownCommand) || errors.Is(err, seal.ErrUnknownFormat)
}

// stopRaft ends the candidate if raft has met state of a newer release. The daemon stays, to tell
// commands and noded why: a restart would change nothing. Other errors end the daemon.
func (d *Daemon) stopRaft(err error) {
	if !isNewer(err) {
		d.fatal(err)
		return
	}
	if d.outdated.CompareAndSwap(nil, &err) {
		d.log.Error("not serving as a candidate", zap.Error(err))
		d.poke()
	}
}

// needsUpgrade returns, for people, the state of a newer release that keeps the candidate from
// running; "" if there is none.
func (d *Daemon) needsUpgrade() string {
	if err := d.outdated.Load(); err != nil {
		return (*err).Error()
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if isNewer(d.problem) {
		return d.problem.Error()
	}
	return ""
}
