// Package systemtest simulates systemd for tests. Systemd is an in-process fake, which also works in
// virtual time. Script is a fake systemctl for a noded that runs as a separate process.
package systemtest

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"time"

	"rolekey/internal/task"
	"rolekey/noded/system"
)

// Unit configures the behavior of a simulated service.
type Unit struct {
	CannotReload bool          // the unit has no ExecReload
	FailsReload  bool          // the unit's ExecReload fails
	DiesOnReload bool          // the service exits DeathDelay after a successful reload
	DiesOnStart  bool          // the service fails DeathDelay after becoming active
	StartTime    time.Duration // time from a start until the service is active
	CrashesAfter time.Duration // if not 0, the service keeps crashing after this time and is restarted at once
	NoProcess    bool          // the unit is active without having a process
	ReloadTime   time.Duration
	StartLimit   int    // starts allowed between resets before the unit fails; 0 means unlimited
	Reload       func() // if not nil, called instead of Load on a reload
	Load         func() // called when the service reads its files; must not call Systemd's methods
}

// DeathDelay is how long a service with DiesOnStart or DiesOnReload stays active before it dies.
const DeathDelay = 200 * time.Millisecond

// Systemd is an in-memory implementation of system.UnitManager. The zero value behaves like a machine
// without systemd until the first unit is installed. It is safe for concurrent use.
type Systemd struct {
	mu       sync.Mutex
	services map[string]*service
	boots    int
	booted   time.Time
	clock    time.Duration
	silent   bool
	shows    int
}

// service is an installed unit. Its state is computed from the current time on demand, so it needs no
// goroutine.
type service struct {
	Unit
	started           time.Duration
	ready, reloaded   time.Time // times at which the latest start and reload complete
	ends              time.Time // time at which the service stops; zero means never
	fails             bool      // whether the service is marked as failed when it stops
	reloads, restarts int
	starts            int           // number of starts since the last ResetUnit
	crashesAfter      time.Duration // value of Unit.CrashesAfter at the last start
}

func (v *service) readStatus() system.UnitStatus {
	if v == nil {
		return system.UnitStatus{State: system.UnitAbsent}
	}

	s, now := system.UnitStatus{State: system.UnitActive, Started: v.started, Activated: v.started + v.StartTime, CannotReload: v.CannotReload}, time.Now()
	switch {
	case !v.ends.IsZero() && !now.Before(v.ends):
		s.State, s.Failed, s.StartLimit = system.UnitStopped, v.fails, v.exceedsLimit()
	case now.Before(v.ready):
		s.State, s.Busy = system.UnitStarting, true
	default:
		s.Busy = now.Before(v.reloaded)
		s.HasMainProcess, s.NoProcess = !v.NoProcess, v.NoProcess
		if v.crashesAfter > 0 {
			s.Restarts = int(now.Sub(v.ready) / v.crashesAfter)
			shift := time.Duration(s.Restarts) * v.crashesAfter
			s.Started, s.Activated = s.Started+shift, s.Activated+shift
		}
	}
	return s
}

func (v *service) exceedsLimit() bool { return v.StartLimit > 0 && v.starts > v.StartLimit }

func (v *service) loadFiles() {
	if v.Load != nil {
		v.Load()
	}
}

func (s *Systemd) lock() (unlock func()) {
	s.mu.Lock()
	return s.mu.Unlock
}

// advanceClock returns the simulated monotonic time since boot. Each call advances the clock by at
// least a microsecond, so that events remain ordered even while virtual time stands still.
func (s *Systemd) advanceClock() time.Duration {
	if s.booted.IsZero() {
		s.booted = time.Now()
	}
	s.clock = max(s.clock+time.Microsecond, time.Since(s.booted))
	return s.clock
}

func (s *Systemd) startService(v *service) {
	if v.starts++; v.exceedsLimit() {
		v.ends, v.fails = time.Now(), true
		return
	}
	v.started, v.ready, v.reloaded, v.ends = s.advanceClock(), time.Now().Add(v.StartTime), time.Time{}, time.Time{}
	v.crashesAfter = v.CrashesAfter
	if v.DiesOnStart {
		v.ends, v.fails = v.ready.Add(DeathDelay), true
	}
	v.loadFiles()
}

// Install adds a unit that behaves as u specifies and is immediately active. If the unit already
// exists, only its behavior is changed.
func (s *Systemd) Install(name string, u Unit) {
	defer s.lock()()
	if v := s.services[name]; v != nil {
		v.Unit = u
		return
	}
	if s.services == nil {
		s.services = map[string]*service{}
	}
	s.services[name] = &service{Unit: u, started: s.advanceClock()}
	s.services[name].loadFiles()
}

// Start starts or restarts a unit, as an administrator would by hand. It does not wait until the unit
// is active.
func (s *Systemd) Start(name string) {
	defer s.lock()()
	s.startService(s.services[name])
}

// Stop stops a unit, as an administrator would by hand.
func (s *Systemd) Stop(name string) { s.endService(name, false) }

// Crash makes a unit fail.
func (s *Systemd) Crash(name string) { s.endService(name, true) }

func (s *Systemd) endService(name string, fails bool) {
	defer s.lock()()
	s.services[name].ends, s.services[name].fails = time.Now(), fails
}

// Reboot simulates a reboot: it changes the boot ID, resets the monotonic clock, and starts the units
// that were running again.
func (s *Systemd) Reboot() {
	defer s.lock()()
	s.boots, s.booted, s.clock = s.boots+1, time.Now(), 0
	for _, v := range s.services {
		if v.started = 0; v.readStatus().State != system.UnitStopped {
			s.startService(v)
		}
	}
}

// SetSilent simulates an unresponsive systemd. While silent is true, all requests to show, reload,
// reset or restart units fail.
func (s *Systemd) SetSilent(silent bool) {
	defer s.lock()()
	s.silent = silent
}

// ReadState returns the state of a unit.
func (s *Systemd) ReadState(name string) system.UnitState {
	defer s.lock()()
	return s.services[name].readStatus().State
}

// CountRestarts returns how often RestartUnit has restarted a unit.
func (s *Systemd) CountRestarts(name string) int {
	defer s.lock()()
	return s.services[name].restarts
}

// CountReloads returns how often ReloadUnit has reloaded a unit.
func (s *Systemd) CountReloads(name string) int {
	defer s.lock()()
	return s.services[name].reloads
}

// CountShows returns how often ShowUnits was called.
func (s *Systemd) CountShows() int {
	defer s.lock()()
	return s.shows
}

func (s *Systemd) checkAnswers() error {
	switch {
	case s.services == nil:
		return system.ErrNoSystemd
	case s.silent:
		return errors.New("systemd does not answer")
	}
	return nil
}

// ShowUnits implements system.UnitManager.
func (s *Systemd) ShowUnits(_ context.Context, units ...string) (list []system.UnitStatus, err error) {
	defer s.lock()()
	s.shows++
	if err := s.checkAnswers(); err != nil {
		return nil, err
	}
	for _, name := range units {
		list = append(list, s.services[name].readStatus())
	}
	return list, nil
}

// ReloadUnit implements system.UnitManager. As in systemd, if a start or reload is already in progress, it
// waits for that job instead of beginning a new reload.
func (s *Systemd) ReloadUnit(ctx context.Context, name string) error {
	return s.runJob(ctx, name, func(v *service, now system.UnitStatus) (time.Time, error) {
		switch {
		case now.State == system.UnitStarting:
			return v.ready, nil
		case now.State != system.UnitActive || v.CannotReload || v.FailsReload:
			return time.Time{}, errors.New("the reload of " + name + " has failed")
		case now.Busy:
			return v.reloaded, nil
		}

		v.reloads, v.reloaded = v.reloads+1, time.Now().Add(v.ReloadTime)
		if v.DiesOnReload {
			v.ends, v.fails = v.reloaded.Add(DeathDelay), false
		}
		if v.Reload != nil {
			v.Reload()
		} else {
			v.loadFiles()
		}
		return v.reloaded, nil
	})
}

// ResetUnit implements system.UnitManager.
func (s *Systemd) ResetUnit(ctx context.Context, name string) error {
	return s.runJob(ctx, name, func(v *service, _ system.UnitStatus) (time.Time, error) {
		v.starts = 0
		return time.Time{}, nil
	})
}

// RestartUnit implements system.UnitManager.
func (s *Systemd) RestartUnit(ctx context.Context, name string) error {
	return s.runJob(ctx, name, func(v *service, now system.UnitStatus) (time.Time, error) {
		if now.State == system.UnitStopped {
			return time.Time{}, nil
		}
		v.restarts++
		s.startService(v)
		return v.ready, nil
	})
}

// runJob simulates a systemd job on the named unit. The given callback starts the job and returns its
// completion time, and runJob waits until that time. If ctx is done first, runJob returns but the job
// continues.
func (s *Systemd) runJob(ctx context.Context, name string, begin func(*service, system.UnitStatus) (end time.Time, err error)) error {
	unlock := s.lock()
	end, err := time.Time{}, errors.Join(context.Cause(ctx), s.checkAnswers())
	if v := s.services[name]; err == nil && v == nil {
		err = errors.New("there is no unit " + name)
	} else if err == nil {
		end, err = begin(v, v.readStatus())
	}
	unlock()
	if err != nil || !end.After(time.Now()) {
		return err
	}
	return task.Pause(ctx, time.Until(end), nil)
}

// ReadBootID implements system.UnitManager.
func (s *Systemd) ReadBootID() string {
	defer s.lock()()
	return "boot" + strconv.Itoa(s.boots)
}

// ReadMonotonic implements system.UnitManager.
func (s *Systemd) ReadMonotonic() time.Duration {
	defer s.lock()()
	return s.advanceClock()
}
