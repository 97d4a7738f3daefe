package services

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/internal/task"
	"rolekey/rpc"
)

// Files stores the files of each grant on disk. [Store] implements it.
type Files interface {
	Ready(grant, group string) error
	Put(grant, group string, files map[string][]byte) (changed bool, err error)
	Remove(grant string) error
	Files(grant string) (map[string][]byte, error)
	Names() ([]string, error)
	Problems(grant, group string) []string
}

// Units reloads systemd units. Package units implements it.
type Units interface {
	Hold(units ...string) (release func(changed bool), err error)
	Need(units ...string) error
	Only(units ...string)
	Tried(ctx context.Context) error
	State() []rpc.UnitReport
}

// Master is a client for fetching this node's grants and certificates from the master.
type Master interface {
	Grants(ctx context.Context, master cluster.NodeID, r rpc.GrantsRequest) (rpc.GrantsReply, error)
	Certificates(ctx context.Context, master cluster.NodeID, r rpc.GrantCertsRequest) (rpc.GrantCertsReply, error)
}

// Config holds the settings and dependencies of a Follower.
type Config struct {
	Self   Self
	Files  Files
	Units  Units
	Master Master
	Note   string      // path of the state file that records the installed grants
	Want   func() Want // returns what the map in force specifies for this node's grants
	// News signals that the result of the function Want may have changed. The signal may come later
	// than the call of Follower.Look for the same change.
	News  *task.Bell
	Now   func() time.Time
	Log   *zap.Logger
	Audit *audit.Log

	// Tracker restarts systemd units. If Tracker is nil, units can only be reloaded. A unit that needs
	// a restart is then reported as failed.
	Tracker Tracker
}

// Follower keeps the files of this node's grants (certificates, secrets and plain files for its
// services) up to date with the map.
type Follower struct {
	cfg  Config
	look task.Bell // rung by Look when the result of cfg.Want may have changed

	// disk is a lock that keeps the removal of all grants from racing with writes. The method Lose
	// holds the write lock. Code that writes a single grant holds the read lock, and checks under that
	// lock that the map still requires those files.
	disk sync.RWMutex

	mend    chan chan<- error // repair requests from Mend to Run, each with a channel for the result
	mending chan<- error      // result channel of the Mend call in progress, or nil; used only by Run

	known    *known   // verified grants from the master, or nil if unknown; used only by Run
	pending  *pending // outstanding certificate request, or nil; used only by Run
	misdated bool     // true if the last update failed with errDates; used only by Run

	status     status
	signatures signatures
	failures   atomic.Uint64

	stateMu    sync.Mutex
	savedState string // content last written to the state file cfg.Note
}

// New returns a Follower and loads its state file. The caller must start Run.
func New(cfg Config) *Follower {
	if cfg.Tracker == nil {
		cfg.Tracker = &reloadsOnly{Units: cfg.Units}
	}
	f := &Follower{cfg: cfg, mend: make(chan chan<- error)}
	f.status.made = map[string]made{}
	f.signatures.byGrant = map[string]signature{}
	f.readState()
	return f
}

// Look notifies Run that the map may have changed.
func (f *Follower) Look() { f.look.Ring() }

// Mend repairs grant files that others have modified, and waits until that is done. Run must be
// running.
func (f *Follower) Mend(ctx context.Context) error {
	done := make(chan error, 1)
	select {
	case f.mend <- done:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// mended sends err as the result to the waiting call of Mend, if there is one.
func (f *Follower) mended(err error) {
	if f.mending != nil {
		f.mending <- err
		f.mending = nil
	}
}

// Failures returns the number of failed attempts to update the grants' files.
func (f *Follower) Failures() uint64 { return f.failures.Load() }

// Certificates returns the reports of all grants that have a certificate, or should have one.
func (f *Follower) Certificates() (list []rpc.GrantReport) {
	f.status.mu.Lock()
	defer f.status.mu.Unlock()
	if f.status.known == nil {
		return nil
	}
	for _, i := range f.status.known.List.Items {
		if r, ok := f.status.reports[i.Name]; ok && i.Certificate != nil {
			list = append(list, r)
		}
	}
	return list
}

// recheckInterval is the interval at which the grants' files are checked even if the map has not changed.
const recheckInterval = 15 * time.Minute

// Run keeps the grants' files up to date with the map and renews their certificates, until ctx is done.
func (f *Follower) Run(ctx context.Context) error {
	var pause retry
	for {
		look := f.look.Wait()
		want := f.cfg.Want()
		began := f.cfg.Now().Round(0)
		err := f.updateFiles(ctx, want)
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case errors.Is(err, errChanged):
			pause.reset()
			continue
		case want.Known:
			f.finish(err)
		}

		f.mended(err)
		next := f.untilRenewal()
		if err != nil {
			next = pause.next(f.isUrgent())
		}

		changed, restErr := f.waitForNextUpdate(ctx, want, began, next, look)
		if restErr != nil {
			return restErr
		}
		if changed || err == nil {
			pause.reset()
		}
	}
}

// waitForNextUpdate waits between two updates of the grants' files. It returns after the duration d,
// when the grants in the map change, or when Mend is called. The argument "was" describes the grants
// before the wait. The first result is true if the map or a clock change calls for an update with a
// fresh backoff.
//
// A new master, or a new certificate of this node, ends the wait only if a service lacks something.
// Otherwise all nodes would request their renewals at once when the master returns.
//
// A beacon ends the wait in two cases. In the first, the wall clock has been set back; the argument
// latest is the clock's last reading. In the second, the last update rejected the dates of a
// certificate; the master's clock may have been corrected since then.
func (f *Follower) waitForNextUpdate(ctx context.Context, was Want, latest time.Time, d time.Duration, look <-chan struct{}) (changed bool, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, d, errRested)
	defer cancel()

	// Also keep a wall clock deadline, because the timer stops while the machine is suspended.
	over := f.cfg.Now().Round(0).Add(d)
	for {
		news := f.cfg.News.Wait()
		now := f.cfg.Want()
		switch clock := f.cfg.Now().Round(0); {
		case latest.Sub(clock) > maxStepBack:
			return true, nil
		case clock.After(over):
			return false, nil
		case clock.After(latest):
			latest = clock
		}

		if !now.same(&was) || ((now.Master != was.Master || now.Caller != was.Caller) && f.isUrgent()) {
			return true, nil
		}

		select {
		case <-look:
			look = f.look.Wait()
		case <-news:
			if f.misdated {
				return false, nil
			}
		case f.mending = <-f.mend:
			return false, nil
		case <-ctx.Done():
			if err := context.Cause(ctx); !errors.Is(err, errRested) {
				return false, err
			}
			return false, nil
		}
	}
}

var (
	errRested  = errors.New("the pause is over")
	errChanged = errors.New("the map says something else meanwhile")
)

// whileWanted returns a context that is canceled with errChanged when the map's grants differ from
// those in the argument want. The context is also canceled when the master changes, because a call to
// the previous master may hang. The caller must call the returned function.
func (f *Follower) whileWanted(ctx context.Context, want Want) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)

	var watch sync.WaitGroup
	watch.Go(func() {
		for {
			look := f.look.Wait()
			if now := f.cfg.Want(); !now.same(&want) || now.Master != want.Master {
				cancel(errChanged)
				return
			}

			select {
			case <-look:
			case <-ctx.Done():
				return
			}
		}
	})

	return ctx, func() { cancel(nil); watch.Wait() }
}

// finish records the result of an update of the grants' files, and logs err unless it repeats the
// previous error.
func (f *Follower) finish(err error) {
	if err != nil {
		f.failures.Add(1)
	}
	// Errors about dates include clock readings, so their texts differ even if the problem is the same.
	isRepeated := f.misdated && errors.Is(err, errDates)
	f.misdated = errors.Is(err, errDates)
	if f.status.ended(err) && err != nil && !isRepeated {
		f.cfg.Log.Warn("the services of this node do not have all that the map says; trying again", zap.Error(err), zap.String("hint", cluster.HintOf(err)))
	}
}
