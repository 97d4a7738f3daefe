package masterd

import (
	"errors"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/state"
	"rolekey/seal"
)

// isNewer reports whether err was caused by data that a newer release wrote and that this release
// cannot read.
func isNewer(err error) bool {
	return cluster.IsNewerData(err) || errors.Is(err, state.ErrUnknownCommand) || errors.Is(err, seal.ErrUnknownFormat)
}

// stopRaft handles a fatal error from raft. If the cause is data from a newer release, it stops only
// the candidate: a restart would not help, and the running daemon can tell commands and noded what is
// wrong. Any other error ends the daemon.
func (d *Daemon) stopRaft(err error) {
	if !isNewer(err) {
		d.fatal(err)
		return
	}
	if d.outdated.CompareAndSwap(nil, &err) {
		d.log.Error("not serving as a candidate", zap.Error(err))
		task.Poke(d.changed)
	}
}

// needsUpgrade returns a human-readable message if data from a newer release keeps the candidate from
// running, and "" otherwise.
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
