package units

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/internal/unitctl"
	"rolekey/internal/wake"
	"rolekey/noded/internal/filewatch"
	"rolekey/noded/internal/handshake"
	"rolekey/rpc"
)

// Config is what a Reloader needs.
type Config struct {
	File   string                                       // remembers the units that are due; a second file is beside it
	Reload func(ctx context.Context, unit string) error // nil: that of Manager
	Log    *zap.Logger                                  // nil: none
	Now    func() time.Time                             // nil: the clock of the machine

	// Manager is systemd. nil: that of this machine; or, if Reload is set, none.
	Manager unitctl.Manager
	// AskTurn asks the master for a turn. nil: there is no master.
	AskTurn func(context.Context, rpc.RestartTurnRequest) (rpc.RestartTurnReply, error)
	// Place is from 0 to 1 and differs between nodes. It orders restarts without a master. nil: 0.
	Place func() float64
	// Locate returns the folder in which services open the files of a grant, and this program does
	// not. nil: opens are not watched.
	Locate func(grant string) string

	probe func(context.Context, handshake.Target) (handshake.Result, error)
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

	if c.AskTurn == nil {
		c.AskTurn = func(context.Context, rpc.RestartTurnRequest) (rpc.RestartTurnReply, error) {
			return rpc.RestartTurnReply{}, cluster.Errorf(cluster.CodeNotMaster, "no master is known")
		}
	}
	if c.probe == nil {
		c.probe = handshake.ProbeServer
	}
	if c.Place == nil {
		c.Place = func() float64 { return 0 }
	}
}

// noManager has the clocks of this machine and runs no command.
type noManager struct{ systemctl }

func (noManager) ShowUnits(context.Context, ...string) ([]unitctl.Status, error) {
	return nil, ErrNoSystemd
}

func (noManager) ResetUnit(context.Context, string) error { return ErrNoSystemd }

func (noManager) RestartUnit(context.Context, string) error { return ErrNoSystemd }

// Reloader knows which units must be reloaded or restarted. Run does that.
type Reloader struct {
	cfg  Config
	news wake.Bell // rings after each change of units

	mu     sync.Mutex
	units  map[string]*unit
	grants map[string]*grant
	former map[string]*grant    // lost grants that reloaded a unit, which may still have their files loaded
	lost   map[string]lostGrant // by the name of the grant
	named  map[string]bool      // the units that the present grants reload; nil: not known
	paused int                  // how many callers of PauseRestarts have not resumed
	clock  time.Duration        // the last result of readClock
	files  files
	opens  filewatch.Opens
}

// unit is a unit that a grant names, or that has not loaded a change.
type unit struct {
	record
	name   string
	held   int // how many changes that need a reload are not complete
	status unitctl.Status
	seen   time.Duration // when status was asked for
	silent bool          // systemd runs, and has not answered
	starts starts

	reload, restart, watch activity

	acting     int           // how many reloads and restarts run
	restarting bool          // the commands of its restart run
	loads      int           // how often it ceased to need a restart
	survived   bool          // it has run for cleanExitTime after Touched
	process    time.Duration // when the process started that was reloaded; 0: not known
	turn       turnWait
	opened     time.Duration // when one of its files was last seen to be opened
}

// Open reads which units are due since an earlier run. If the file is damaged, it is
// replaced, because it must not keep noded from its other work.
func Open(cfg Config) (*Reloader, error) {
	cfg.setDefaults()
	r := &Reloader{cfg: cfg, units: map[string]*unit{}, grants: map[string]*grant{}, former: map[string]*grant{}, lost: map[string]lostGrant{}}
	r.loadRecords()
	return r, r.loadDueList()
}

// readClock returns the monotonic time, and never the same twice.
func (r *Reloader) readClock() time.Duration {
	r.clock = max(r.clock+1, r.cfg.Manager.ReadMonotonic())
	return r.clock
}

func (r *Reloader) ensureUnit(name string) *unit {
	if r.units[name] == nil {
		r.units[name] = &unit{name: name, status: unitctl.Status{State: unitctl.Unknown}}
	}
	return r.units[name]
}

// markDue notes the time of the first change that a unit has not loaded.
func (r *Reloader) markDue(u *unit) {
	if u.Since.IsZero() || (!u.needsReload() && !r.needsRestart(u)) {
		u.Since = r.cfg.Now().UTC()
	}
}

func (u *unit) needsReload() bool { return u.held > 0 || u.Backlog.hasKind(kindReload) }

// addReload notes a complete change after which a unit is reloaded.
func (u *unit) addReload(at time.Duration) {
	u.Backlog.addChange(change{Kind: kindReload, At: at})
	u.reload.resetFailures()
}

// Need has units reloaded whose files have changed. It returns when that is on disk.
func (r *Reloader) Need(units ...string) error {
	release, err := r.Hold(units...)
	if err != nil {
		return err
	}
	release(true)
	return nil
}

// Hold announces a change of the files of units. It returns when that is on disk. The caller
// must call release, once, and say whether there was a change.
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

// releaseUnits ends a change of units.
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

// Only says which units the present grants reload. Others that are due are still reloaded, because
// their services may have lost a grant. But if that is impossible, they are forgotten: root may
// have corrected the name of a unit.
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

// isPermanent reports whether a failure remains until root changes something.
func isPermanent(err error) bool { return errors.As(err, new(*cluster.Error)) }
