// Package unitctl defines what noded needs of systemd to make services use their files.
// Package noded/units implements it with systemctl, and package unitctltest simulates it.
package unitctl

import (
	"context"
	"time"

	"rolekey/cluster"
)

// ErrNoSystemd says that this machine does not run systemd, such as in a container.
var ErrNoSystemd = cluster.Errorf(cluster.CodeUnavailable, "this machine does not run systemd").
	WithHint("reload or restart the service yourself after each change, or remove the unit from the grant")

// Manager is the service manager of a machine. It has no way to start or stop a unit.
type Manager interface {
	// ShowUnits returns the status of each unit, in their order.
	ShowUnits(ctx context.Context, units ...string) ([]Status, error)
	// ReloadUnit returns when a unit is reloaded.
	ReloadUnit(ctx context.Context, unit string) error
	// ResetUnit makes the earlier starts of a unit not count towards its start limit.
	ResetUnit(ctx context.Context, unit string) error
	// RestartUnit restarts a unit if it runs, and returns when it has started.
	RestartUnit(ctx context.Context, unit string) error
	// ReadBootID returns the ID of this boot, or "" if it is not known.
	ReadBootID() string
	// ReadMonotonic returns the time since the boot, by the clock of Status.Started.
	ReadMonotonic() time.Duration
}

// State says whether a unit runs. The values are those of rpc.ServiceState.
type State string

// The states of a unit.
const (
	Active   State = "active"
	Starting State = "starting" // or stopping
	Stopped  State = "stopped"
	Absent   State = "absent"
	Unknown  State = "unknown"
)

// Status is what the manager says about a unit.
type Status struct {
	State        State
	Started      time.Duration // when its last start began; 0: not known
	Activated    time.Duration // when a start last ended; 0: not known
	CannotReload bool
	Busy         bool // a start, stop or reload runs or is queued
	Stopping     bool // its processes are ending
	Failed       bool // it is stopped because it has failed
	StartLimit   bool // it has failed because it was started too often

	HasMainProcess bool
	NoProcess      bool // it is active, and all its processes have ended
	Restarts       int  // by systemd itself, since the last other start or reset
}

// IsIdle reports whether the unit reads its files before it serves again.
func (s Status) IsIdle() bool { return s.State == Stopped || s.Stopping }
