// Package upkeep decides when to write SSH's files: after each new map, before the keys in
// them expire, and when others have changed them. It also ends the sessions of keys that the
// files no longer have.
//
// Package sshfiles writes the files, and package logins ends the sessions. This package keeps the
// two in order. A key is marked as revoked before it is removed from authorized_keys, because the
// file may be the only record that it was valid. Package logins learns that sshd refuses the key
// only after the removal, because it keeps looking for new sessions until then.
//
// The kernel reports changes of the files. In case it does not, Run also reads them regularly.
package upkeep

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/internal/pending"
	"rolekey/internal/task"
	"rolekey/internal/wake"
	"rolekey/noded/internal/filewatch"
	"rolekey/noded/logins"
	"rolekey/noded/sshd"
	"rolekey/noded/sshfiles"
	"rolekey/sshkeys"
)

// Config is what Upkeep needs.
type Config struct {
	Files     *sshfiles.Files
	Sessions  *logins.Sessions
	View      func() *candmap.View
	Trust     func() sshfiles.Trust
	Until     func() time.Time // when the sessions of nodes' keys expire; zero: never
	News      *wake.Bell       // rings when the view or its freshness changed
	Unwatched bool             // do not ask the kernel about changes of files
	Now       func() time.Time
	Log       *zap.Logger
}

// Upkeep reconciles root's SSH files with the map. Its methods are safe for concurrent use, and
// need a goroutine that executes Run.
type Upkeep struct {
	cfg   Config
	watch *filewatch.Watcher // nil: the files are not watched

	// authorizing is held from reading the view to writing the file, so that an older view never
	// overwrites a newer one. It guards began, allowed and the stores to followed.
	authorizing sync.Mutex
	began       bool                     // Authorize has been called
	allowed     logins.Access            // by the view of the last call
	followed    atomic.Pointer[followed] // nil before the first write, and after one that failed

	checked  time.Time                         // by the wall clock: when Run last called Authorize; only Run uses it
	derived  *candmap.View                     // the view of the last call of followRoster; only Run uses it
	lookNow  atomic.Bool                       // set by Recheck
	progress pending.Progress[<-chan struct{}] // which ring of News Run has handled
}

// New returns the upkeep of a node's files.
func New(cfg Config) *Upkeep {
	u := &Upkeep{cfg: cfg}
	if !cfg.Unwatched {
		u.watch = filewatch.New(cfg.Log)
	}
	return u
}

// Recheck makes Run look at all files when News rings next.
func (u *Upkeep) Recheck() { u.lookNow.Store(true) }

// ListPending reports news and changes of files that Run has not answered successfully.
func (u *Upkeep) ListPending() []pending.Work {
	return u.progress.Report(pending.SSHFiles, u.cfg.News.Wait())
}

// Follows reports whether authorized_keys follows the view's map, or a newer one.
func (u *Upkeep) Follows(v *candmap.View) bool {
	f := u.followed.Load()
	return f != nil && !v.At().Newer(f.view.At())
}

// Authorize makes authorized_keys follow the current view, which must have a map. It marks the sessions of
// the keys that it removes as revoked, but does not wait for their end; see [logins.Sessions.Settle].
func (u *Upkeep) Authorize(ctx context.Context) error {
	u.authorizing.Lock()
	defer u.authorizing.Unlock()

	v := u.cfg.View()
	t := u.cfg.Trust()
	admitted := u.cfg.Files.People(v, t)
	revoked := u.revokeWritten(ctx, v, admitted)
	err := u.cfg.Files.Authorize(ctx, v, t)

	// A person whose access expired during the write may be gone from the file, so the next call
	// would not find that key.
	expired := u.cfg.Sessions.RevokePeople(admitted, u.cfg.Files.People(v, t))
	if expired || revoked {
		defer u.cfg.Sessions.Wake()
	}

	if err != nil {
		u.followed.Store(nil)
		if u.hasOnlyAllowedKeys(ctx, v, t) {
			u.cfg.Sessions.RefusedFor(0)
		}
		return fmt.Errorf("authorized_keys does not follow the map: %w", err)
	}

	u.followed.Store(&followed{v, t.Fresh})
	if u.cfg.View() == v { // otherwise a newer map has revoked keys that the file still has
		u.cfg.Sessions.RefusedFor(0)
	}
	return nil
}

// revokeWritten marks as revoked the keys that authorized_keys allows and v does not, and reports whether
// any mark is new. admitted are the people whom v allows. Comparing maps does not find all such keys: this
// node may have missed a map, somebody may have restored an old file, or a person's access has expired.
func (u *Upkeep) revokeWritten(ctx context.Context, v *candmap.View, admitted []sshkeys.Person) bool {
	nodes, people, _ := u.cfg.Files.Written(ctx) // what cannot be read is reported when it is written
	if !u.began {
		// An earlier run may have stopped after writing the file and before ending the sessions.
		people = append(people, u.cfg.Files.ListPossiblePeople(v.Map.Map)...)
		u.began = true
	}
	// The last call has withdrawn the marks of all keys that its view allowed. A newer map may have set one
	// of them a moment before, and the file need not have that key.
	last := u.allowed
	u.allowed = logins.Access{Ours: sshd.Authorized(v.Map.Map), People: admitted}
	revoked := u.cfg.Sessions.Revoke(append(nodes, last.Ours...), u.allowed.Ours)
	return u.cfg.Sessions.RevokePeople(append(people, last.People...), admitted) || revoked
}

// hasOnlyAllowedKeys reports whether authorized_keys allows nothing that the view does not. That may be so
// although the file does not follow the view: on a full disk new keys are missing.
func (u *Upkeep) hasOnlyAllowedKeys(ctx context.Context, v *candmap.View, t sshfiles.Trust) bool {
	nodes, people, err := u.cfg.Files.Written(ctx)
	allowed := logins.Access{Ours: sshd.Authorized(v.Map.Map), People: u.cfg.Files.People(v, t)}
	return err == nil && u.cfg.View() == v && allowed.Includes(logins.Access{Ours: nodes, People: people})
}

// followed says which view authorized_keys was written for.
type followed struct {
	view  *candmap.View
	fresh bool
}

// round is the longest time for which a change by others stays if the kernel does not report
// it.
const round = 25 * time.Second

// Run renews the expiry time of the keys while the map is fresh, and undoes changes by others
// in the cluster's part of SSH's files.
func (u *Upkeep) Run(ctx context.Context) error {
	g := task.New(ctx)
	g.Go("files", u.maintainFiles)
	g.Go("sshd", func(ctx context.Context) error {
		return u.cfg.Files.WatchSSHD(ctx, func() { u.Recheck(); u.cfg.News.Ring() })
	})
	if u.watch != nil {
		g.Go("file watch", u.watch.Run)
	}
	return g.Wait()
}

// maintainFiles updates the files after news, after a change by others, when a person's access expires, and
// at least once in a round. News is frequent, so it alone causes no search for changes by others.
func (u *Upkeep) maintainFiles(ctx context.Context) error {
	var events <-chan struct{}
	if u.watch != nil {
		events = u.watch.News()
	}
	calm := newCalm(events)
	calm.noticed = u.progress.Reopen

	var due time.Time // when all files are read again
	for onlyNews := false; ; {
		news := u.cfg.News.Wait()
		repairs := u.cfg.Files.Repairs()
		v := u.cfg.View()
		isForced := u.lookNow.Swap(false) || u.followed.Load() == nil
		checkAll := isForced || (!onlyNews && !time.Now().Before(due))
		check := checkAll || !onlyNews
		delay := u.cfg.Files.FindClientDelay(v)

		if v.Map != nil {
			err := u.followKeys(ctx, v, check)
			if delay == 0 || checkAll {
				checkClient := (check && u.haveClientFilesChanged()) || checkAll
				err = errors.Join(err, u.followRoster(ctx, v, checkClient))
				delay = 0
			}

			isComplete := !calm.hasEvents() && delay == 0
			if err != nil || isComplete {
				u.progress.Finish(news, err)
			}
			if u.cfg.Files.Repairs() != repairs {
				calm.answered()
			}
		}

		if checkAll {
			due = time.Now().Add(wake.Align(chooseRound(v)))
		}
		pause := min(time.Until(due), cmp.Or(delay, round), u.untilNextEnd(v))

		var err error
		if onlyNews, err = calm.wait(ctx, pause, news); err != nil {
			return err
		}
	}
}

// haveClientFilesChanged reports whether an event was about ssh's files. They grow with the roster, and
// most events are noded's own writes to authorized_keys.
func (u *Upkeep) haveClientFilesChanged() bool {
	return u.watch == nil || u.watch.PopChanged(u.cfg.Files.ListClientPaths()...)
}

// chooseRound returns the longest time until all files are read again.
func chooseRound(v *candmap.View) time.Duration {
	if v.Map == nil {
		return round
	}
	return min(round, v.Map.SSHLease()/8)
}

// followKeys makes authorized_keys and the sessions follow a view. Without check it does not read the file
// again, and writes only what has not been written for this view, unless the clock was set.
func (u *Upkeep) followKeys(ctx context.Context, v *candmap.View, check bool) (keysErr error) {
	last := u.followed.Load()
	// Timers do not notice that the clock was set, but sshd compares the keys' expiry times with it.
	now := u.cfg.Now().Round(0)
	isOverdue := now.Sub(u.checked).Abs() > round
	isDue := check || isOverdue || last == nil || *last != (followed{v, u.cfg.Trust().Fresh})
	if isDue {
		u.checked = now
		keysErr = task.Contain(func() error { return u.Authorize(ctx) })
		if keysErr != nil && ctx.Err() == nil {
			u.cfg.Log.Warn("SSH's files are not up to date", zap.Error(keysErr))
		}
	}
	u.endExpired(v)
	if u.watch != nil {
		u.watch.Set(u.cfg.Files.Watched())
	}
	return keysErr
}

// followRoster makes ssh's client files follow a view. With check it also undoes changes by others.
func (u *Upkeep) followRoster(ctx context.Context, v *candmap.View, check bool) error {
	// Revoked sessions must not wait while known_hosts is synced.
	if len(u.cfg.Sessions.ListPending()) > 0 && changesKnownHosts(u.derived, v) {
		_ = u.cfg.Sessions.Settle(ctx) // package logins repeats a failed sweep, and reports it
	}
	u.derived = v

	err := task.Contain(func() error { return u.cfg.Files.Derive(ctx, v, check) })
	if err != nil && ctx.Err() == nil {
		u.cfg.Log.Warn("SSH's client files do not follow the roster", zap.Error(err))
	}
	return err
}

// changesKnownHosts reports whether known_hosts may differ between two views. old may be nil.
func changesKnownHosts(old, next *candmap.View) bool {
	switch {
	case next.Roster == nil:
		return false
	case old == nil, old.Roster == nil:
		return true
	case sshd.Managed(old) != sshd.Managed(next), sshd.ForbidsReach(old) != sshd.ForbidsReach(next):
		return true
	}
	return old.Roster != next.Roster && !reflect.DeepEqual(sshfiles.Hosts(old.Roster), sshfiles.Hosts(next.Roster))
}

// untilNextEnd returns how long it takes until the next person's access ends.
func (u *Upkeep) untilNextEnd(v *candmap.View) time.Duration {
	next := round
	for _, p := range u.cfg.Files.People(v, u.cfg.Trust()) {
		next = min(next, p.Until.Sub(u.cfg.Now()))
	}
	return next
}

// endExpired ends the sessions whose keys have expired. sshd looks at the expiry time only when
// somebody logs in.
func (u *Upkeep) endExpired(v *candmap.View) {
	until := u.cfg.Until()
	if until.IsZero() || u.cfg.Now().Before(until) {
		return
	}
	u.cfg.Sessions.Expire(sshd.Authorized(v.Map.Map), u.cfg.Now().Sub(until))
}
