package services

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/audit"
	"rolekey/internal/wake"
	"rolekey/rpc"
)

// Files keeps the files of grants. Package grantfiles does.
type Files interface {
	Ready(grant, group string) error
	Put(grant, group string, files map[string][]byte) (changed bool, err error)
	Remove(grant string) error
	Files(grant string) (map[string][]byte, error)
	Names() ([]string, error)
	Problems(grant, group string) []string
}

// Units reloads systemd units. Package units does.
type Units interface {
	Hold(units ...string) (release func(changed bool), err error)
	Need(units ...string) error
	Only(units ...string)
	Tried(ctx context.Context) error
	State() []rpc.UnitReport
}

// Master answers from the master's state.
type Master interface {
	Grants(ctx context.Context, master cluster.NodeID, r rpc.GrantsRequest) (rpc.GrantsReply, error)
	Certificates(ctx context.Context, master cluster.NodeID, r rpc.GrantCertsRequest) (rpc.GrantCertsReply, error)
}

// Config is what a Follower works with.
type Config struct {
	Self   Self
	Files  Files
	Units  Units
	Master Master
	Note   string      // path of the file that says what the files follow
	Want   func() Want // what the map in force says
	News   *wake.Bell  // rings when Want may be another, but perhaps later than Look is called
	Now    func() time.Time
	Log    *zap.Logger
	Audit  *audit.Log

	Tracker Tracker // nil: units are only reloaded, and those that need a restart are reported as failed
}

// Follower makes the files of this node's grants follow the map.
type Follower struct {
	cfg  Config
	look wake.Bell // there may be another Want

	// Writers of single grants hold disk for reading, and make sure that the map still wants
	// what they write. Lose holds it for writing.
	disk sync.RWMutex

	mend    chan chan<- error // asks Run to put the files right
	mending chan<- error      // waits for the end of this turn; only Run uses it

	known    *known   // nil: not known; only Run uses it
	pending  *pending // certificates that were requested; only Run uses it
	misdated bool     // the last turn has refused the dates of a certificate; only Run uses it

	status     status
	signatures signatures
	failures   atomic.Uint64

	noting sync.Mutex
	noted  string // the content of Config.Note
}

// New returns a follower that does not run yet.
func New(cfg Config) *Follower {
	if cfg.Tracker == nil {
		cfg.Tracker = &reloadsOnly{Units: cfg.Units}
	}
	f := &Follower{cfg: cfg, mend: make(chan chan<- error)}
	f.status.made = map[string]made{}
	f.signatures.byGrant = map[string]signature{}
	f.readNote()
	return f
}

// Look tells Run that the map may say something else.
func (f *Follower) Look() { f.look.Ring() }

// Mend puts files right that others have changed, and returns when that is done. Run must be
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

// mended ends the wait of Mend.
func (f *Follower) mended(err error) {
	if f.mending != nil {
		f.mending <- err
		f.mending = nil
	}
}

// Failures returns how many attempts to follow the map have failed.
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

// lookEvery is how often the files are compared with what they should be, though nothing
// happened.
const lookEvery = 15 * time.Minute

// Run follows the map until ctx ends.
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
			next = pause.next(f.lacks())
		}

		changed, restErr := f.rest(ctx, want, began, next, look)
		if restErr != nil {
			return restErr
		}
		if changed || err == nil {
			pause.reset()
		}
	}
}

// rest waits for d, or until the map says something else, or somebody calls Mend. A new master, or a
// new certificate of this node, ends the pause only if something is missing. Otherwise all nodes
// would ask for their renewals when the master returns.
//
// Each beacon is news. The pause ends then if the clock was set back since it showed latest, or if the
// last turn has refused the dates of a certificate: the master's clock may have been set.
func (f *Follower) rest(ctx context.Context, was Want, latest time.Time, d time.Duration, look <-chan struct{}) (changed bool, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, d, errRested)
	defer cancel()

	over := f.cfg.Now().Round(0).Add(d) // the timer stands still while the machine is suspended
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

		if !now.same(&was) || ((now.Master != was.Master || now.Caller != was.Caller) && f.lacks()) {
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

// whileWanted returns a context that ends when the map says something else, or names another
// master: a call to the one before may hang.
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

// finish notes how a turn ended.
func (f *Follower) finish(err error) {
	if err != nil {
		f.failures.Add(1)
	}
	isRepeated := f.misdated && errors.Is(err, errDates) // with other readings of the clocks
	f.misdated = errors.Is(err, errDates)
	if f.status.ended(err) && err != nil && !isRepeated {
		f.cfg.Log.Warn("the services of this node do not have all that the map says; trying again", zap.Error(err), zap.String("hint", cluster.HintOf(err)))
	}
}
