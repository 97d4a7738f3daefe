package system

import (
	"context"
	"time"

	"rolekey/cluster"
)

// This file defines the interface to systemd through which noded reloads or restarts services, so that
// they load their changed files. Package noded/units implements it with systemctl, and package
// systemtest simulates it.

// ErrNoSystemd says that this machine does not run systemd, such as in a container.
var ErrNoSystemd = cluster.Errorf(cluster.CodeUnavailable, "this machine does not run systemd").
	WithHint("reload or restart the service yourself after each change, or remove the unit from the grant")

// UnitManager is the service manager of a machine. It has no way to start or stop a unit.
type UnitManager interface {
	// ShowUnits returns the status of each unit, in the order of the arguments.
	ShowUnits(ctx context.Context, units ...string) ([]UnitStatus, error)
	// ReloadUnit reloads a unit and waits until the reload has finished.
	ReloadUnit(ctx context.Context, unit string) error
	// ResetUnit resets the counter of starts that systemd compares with the unit's start limit.
	ResetUnit(ctx context.Context, unit string) error
	// RestartUnit restarts a unit if it is running, and waits until it has started.
	RestartUnit(ctx context.Context, unit string) error
	// ReadBootID returns the ID of this boot, or "" if it is not known.
	ReadBootID() string
	// ReadMonotonic returns the time since boot, on the same clock as UnitStatus.Started.
	ReadMonotonic() time.Duration
}

// UnitState says whether a unit runs. The values are those of rpc.ServiceState.
type UnitState string

// The states of a unit.
const (
	UnitActive   UnitState = "active"
	UnitStarting UnitState = "starting" // also used while the unit is stopping
	UnitStopped  UnitState = "stopped"
	UnitAbsent   UnitState = "absent"
	UnitUnknown  UnitState = "unknown"
)

// UnitStatus is the status of a unit as reported by the service manager.
type UnitStatus struct {
	State        UnitState
	Started      time.Duration // time since boot at which the last start began; 0 if unknown
	Activated    time.Duration // time since boot at which the unit last became active; 0 if unknown
	CannotReload bool
	BadLoadState string // systemd's LoadState, such as "masked", if the unit is active but its file is not loaded
	Busy         bool   // a start, stop or reload is running or queued
	Stopping     bool   // the unit's processes are shutting down
	Failed       bool   // the unit is stopped because it has failed
	StartLimit   bool   // the unit has failed because it was started too often

	HasMainProcess bool
	NoProcess      bool // the unit is active, but all its processes have exited
	Restarts       int  // number of automatic restarts since the last explicit start or reset
}

// IsIdle reports whether the unit is stopped or stopping, and will therefore read its files anew before
// it serves again.
func (s UnitStatus) IsIdle() bool { return s.State == UnitStopped || s.Stopping }
