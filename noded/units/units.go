package units

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/filewatch"
	"rolekey/internal/paths"
	"rolekey/internal/task"
	"rolekey/noded/system"
	"rolekey/rpc"
)

// Config holds the settings and dependencies of a Reloader.
type Config struct {
	// File is the path of the state file that lists the pending reloads. A second state file is created
	// beside it.
	File string

	Reload func(ctx context.Context, unit string) error // reloads a unit; defaults to Manager.ReloadUnit
	Log    *zap.Logger                                  // nil disables logging
	Now    func() time.Time                             // defaults to time.Now

	// Manager is the interface to systemd. If it is nil, this machine's systemd is used, unless Reload
	// is set: the Reloader then works without systemd.
	Manager system.UnitManager

	// AskPermit asks the master for a permit to restart a unit. If it is nil, the Reloader acts as if
	// there were no master.
	AskPermit func(context.Context, rpc.RestartTurnRequest) (rpc.RestartTurnReply, error)

	// Place returns a number from 0 to 1 that differs between nodes. It staggers their restarts when no
	// master answers. If Place is nil, 0 is used.
	Place func() float64

	// Locate returns the directory in which to watch for opens of a grant's files. Services must open
	// the files through that directory, and noded itself must not. If Locate is nil, opens are not
	// watched.
	Locate func(grant string) string

	probe func(context.Context, ProbeTarget) (ProbeResult, error)
}

func (c *Config) setDefaults() {
	switch {
	case c.Manager != nil:
	case c.Reload != nil:
		c.Manager = noManager{}
		c.Locate = nil
	default:
		c.Manager = NewManager(paths.Layout{})
	}
	if c.Reload == nil {
		c.Reload = c.Manager.ReloadUnit
	}

	if c.Log == nil {
		c.Log = zap.NewNop()
	}
	if c.Now == nil {
		c.Now = time.Now
	}

	if c.AskPermit == nil {
		c.AskPermit = func(context.Context, rpc.RestartTurnRequest) (rpc.RestartTurnReply, error) {
			return rpc.RestartTurnReply{}, cluster.Errorf(cluster.CodeNotMaster, "no master is known")
		}
	}
	if c.probe == nil {
		c.probe = ProbeServer
	}
	if c.Place == nil {
		c.Place = func() float64 { return 0 }
	}
}

// noManager is a system.UnitManager for use without systemd. It reads this machine's clock and boot ID,
// but its queries and restarts fail with ErrNoSystemd.
type noManager struct{ systemctl }

func (noManager) ShowUnits(context.Context, ...string) ([]system.UnitStatus, error) {
	return nil, ErrNoSystemd
}

func (noManager) ResetUnit(context.Context, string) error { return ErrNoSystemd }

func (noManager) RestartUnit(context.Context, string) error { return ErrNoSystemd }

// Reloader tracks which systemd units must be reloaded or restarted. Its Run method carries out these
// actions.
type Reloader struct {
	cfg  Config
	news task.Bell // signals each change of the units' state

	mu     sync.Mutex
	units  map[string]*unit
	grants map[string]*grant
	former map[string]*grant    // removed grants whose files a unit may still use despite a reload
	lost   map[string]lostGrant // removed grants whose unit has not been reloaded yet, by name
	named  map[string]bool      // the units that the current grants reload; nil until Only is called
	paused int                  // how many callers of PauseRestarts have not resumed
	clock  time.Duration        // the last result of readClock
	files  files
	opens  filewatch.Opens
}

// unit is the state of a systemd unit that belongs to a grant, or that has yet to load a change of its
// files.
type unit struct {
	record
	name   string
	held   int // number of Hold calls for this unit that have not been released
	status system.UnitStatus
	seen   time.Duration // monotonic time at which status was requested from systemd
	silent bool          // systemd is running, but the last status query failed
	starts starts

	reload, restart, watch activity

	acting            int           // number of reload and restart commands in progress
	restarting        bool          // noded is running the commands that restart the unit
	restartGeneration int           // generation counter; grows whenever the unit is found to need no restart
	survived          bool          // the unit has run for cleanExitTime since its last reload or restart
	processStarted    time.Duration // start time of the process that was last reloaded; 0 if unknown
	permitWait        permitWait
	opened            time.Duration // when one of the unit's files was last seen to be opened
}

// Open returns a Reloader with the pending reloads and restarts that an earlier run saved. A damaged
// state file is replaced, because it must not keep noded from its other work.
func Open(cfg Config) (*Reloader, error) {
	cfg.setDefaults()
	r := &Reloader{cfg: cfg, units: map[string]*unit{}, grants: map[string]*grant{}, former: map[string]*grant{}, lost: map[string]lostGrant{}}
	r.loadRecords()
	return r, r.loadDueList()
}

// readClock returns the monotonic time. Each result is strictly greater than the previous one.
func (r *Reloader) readClock() time.Duration {
	r.clock = max(r.clock+1, r.cfg.Manager.ReadMonotonic())
	return r.clock
}

func (r *Reloader) ensureUnit(name string) *unit {
	if r.units[name] == nil {
		r.units[name] = &unit{name: name, status: system.UnitStatus{State: system.UnitUnknown}}
	}
	return r.units[name]
}

// markDue sets u.Since, the time of the first change that the unit has not loaded, to now, unless an
// earlier change is still pending.
func (r *Reloader) markDue(u *unit) {
	if u.Since.IsZero() || (!u.needsReload() && !r.needsRestart(u)) {
		u.Since = r.cfg.Now().UTC()
	}
}

func (u *unit) needsReload() bool { return u.held > 0 || u.Backlog.hasKind(kindReload) }

// addReload schedules a reload of u. The parameter at is the monotonic time at which the change of
// the unit's files was completed.
func (u *unit) addReload(at time.Duration) {
	u.Backlog.addChange(change{Kind: kindReload, At: at})
	u.reload.resetFailures()
}

// Need schedules a reload of units whose files have already changed. It returns once the pending
// reloads are recorded on disk.
func (r *Reloader) Need(units ...string) error {
	release, err := r.Hold(units...)
	if err != nil {
		return err
	}
	release(true)
	return nil
}

// Hold announces that the files of the given units are about to change, and holds back the units'
// reloads. It returns once the announcement is recorded on disk.
//
// The returned function lets the reloads proceed. The caller must call it exactly once, and pass true
// if any file did change.
func (r *Reloader) Hold(units ...string) (release func(changed bool), err error) {
	if err := checkUnits(units); err != nil {
		return nil, err
	}
	units = sortUnique(units)

	r.mu.Lock()
	defer r.mu.Unlock()
	for _, name := range units {
		u := r.ensureUnit(name)
		r.markDue(u)
		u.held++
	}

	if err := r.saveNewReloads(); err != nil {
		r.releaseUnits(units, false)
		return nil, fmt.Errorf("remember units to reload: %w", err)
	}

	return func(changed bool) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.releaseUnits(units, changed)
	}, nil
}

// releaseUnits ends a Hold on units, and schedules their reloads if changed is true.
func (r *Reloader) releaseUnits(units []string, changed bool) {
	for _, name := range units {
		u := r.units[name]
		u.held--
		if changed {
			u.addReload(r.readClock())
		}
	}
	r.news.Ring()
}

// Only sets the list of units that the current grants are configured to reload.
//
// A pending reload of an unlisted unit is still attempted, because the unit may just have lost a grant.
// But such a reload is dropped if it fails permanently: the unit's name may have been a mistake that
// the administrator has since corrected.
func (r *Reloader) Only(units ...string) {
	r.mu.Lock()
	defer r.mu.Unlock()

	before := r.named
	r.named = map[string]bool{}
	for _, name := range units {
		r.named[name] = true
	}

	for name, u := range r.units {
		if !r.named[name] && (before == nil || before[name]) {
			u.reload.next = time.Time{}
		}
	}
	r.news.Ring()
}

// isPermanent reports whether err will persist until the administrator changes something.
func isPermanent(err error) bool { return errors.As(err, new(*cluster.Error)) }
