package sshfiles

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
	"rolekey/internal/filewatch"
	"rolekey/internal/report/pending"
	"rolekey/internal/task"
	"rolekey/noded/logins"
	"rolekey/noded/sshd"
	"rolekey/sshkeys"
)

// The code in reconcile*.go decides when to write the SSH files: after each new map, before the written
// keys expire, and when other programs have changed the files. It also ends the sessions of keys that
// have been removed from the files.
//
// [Files] writes the files, and package logins ends the sessions. The Reconciler calls the two
// in the right order. A key is marked as revoked before it is removed from authorized_keys, because the
// file may be the only record that the key was valid. Until the removal, package logins must keep
// looking for new sessions with that key. So it is told only afterwards that sshd refuses the key.
//
// The kernel reports changes of the files. In case it does not, Run also reads the files regularly.

// ReconcilerConfig holds the dependencies of an Upkeep.
type ReconcilerConfig struct {
	Files     *Files
	Sessions  *logins.Sessions
	View      func() *candmap.View
	Trust     func() Trust
	Until     func() time.Time // returns when sessions opened with nodes' keys expire; zero means never
	News      *task.Bell       // signals that the view or its freshness has changed
	Unwatched bool             // if true, only poll the files, without kernel notifications
	Now       func() time.Time
	Log       *zap.Logger

	// OnChange is called when the kernel has reported that a watched file may have changed, and OnCheck after
	// each periodic check of all files. Neither may block, and either may be nil.
	OnChange, OnCheck func()
}

// Reconciler reconciles root's SSH files with the map. Its methods are safe for concurrent use, and
// need a goroutine that executes Run.
type Reconciler struct {
	cfg   ReconcilerConfig
	watch *filewatch.Watcher // nil if ReconcilerConfig.Unwatched is set

	// authorizing is held from reading the view until authorized_keys is written, so that an older view
	// never overwrites a newer one. It guards the next three fields, except that the atomic pointer may
	// be read without it.
	authorizing sync.Mutex
	began       bool                     // Authorize has been called
	allowed     logins.Access            // the access that the map allowed at the last call of Authorize
	followed    atomic.Pointer[followed] // the view last written; nil before the first write and after a failure

	checked    time.Time                         // wall-clock time of Run's last call of Authorize; used only by Run
	derived    *candmap.View                     // the view last passed to followRoster; used only by Run
	forceCheck atomic.Bool                       // set by Recheck to force a check of all files
	progress   pending.Progress[<-chan struct{}] // tracks which signal of ReconcilerConfig.News Run has handled
	changes    changeNotifier
}

// NewReconciler returns an Upkeep for the SSH files in cfg. The caller must start its Run method.
func NewReconciler(cfg ReconcilerConfig) *Reconciler {
	if cfg.OnChange == nil {
		cfg.OnChange = func() {}
	}
	if cfg.OnCheck == nil {
		cfg.OnCheck = func() {}
	}

	u := &Reconciler{cfg: cfg, changes: changeNotifier{notify: cfg.OnChange}}
	if !cfg.Unwatched {
		u.watch = filewatch.New(cfg.Log)
	}
	return u
}

// Recheck makes Run check all files at the next signal of ReconcilerConfig.News.
func (u *Reconciler) Recheck() { u.forceCheck.Store(true) }

// ListPending reports pending work if Run has not yet successfully handled a new view or a change of
// the files.
func (u *Reconciler) ListPending() []pending.Work {
	return u.progress.Report(pending.SSHFiles, u.cfg.News.Wait())
}

// Follows reports whether authorized_keys has been written for v's map, or for a newer one.
func (u *Reconciler) Follows(v *candmap.View) bool {
	f := u.followed.Load()
	return f != nil && !v.At().Newer(f.view.At())
}

// Authorize updates authorized_keys to match the current view, which must have a map. It marks the
// sessions of the removed keys as revoked, but does not wait until they have ended; see
// [logins.Sessions.EndAllRevoked].
func (u *Reconciler) Authorize(ctx context.Context) error {
	u.authorizing.Lock()
	defer u.authorizing.Unlock()

	v := u.cfg.View()
	t := u.cfg.Trust()
	admitted := u.cfg.Files.People(v, t)
	revoked := u.revokeWritten(ctx, v, admitted)
	defer u.changes.beginWrite()()
	err := u.cfg.Files.Authorize(ctx, v, t)

	// Revoke the sessions of people whose access expired during the write. Their keys may already be
	// gone from the file, so the next call would not find them.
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
	if u.cfg.View() == v {
		// Report that sshd refuses the revoked keys only if the view is still current. A newer map may
		// have revoked keys that are still in the file.
		u.cfg.Sessions.RefusedFor(0)
	}
	return nil
}

// revokeWritten marks as revoked the keys that authorized_keys allows but v does not, and reports
// whether it marked any new key. The parameter admitted lists the people whom v allows.
//
// revokeWritten reads the file because comparing maps would miss some keys: this node may never have
// received one of the maps, somebody may have restored an old file, or a person's access may have
// expired.
func (u *Reconciler) revokeWritten(ctx context.Context, v *candmap.View, admitted []sshkeys.Person) bool {
	nodes, people, _ := u.cfg.Files.Written(ctx) // an unreadable file is reported later, when writing it fails
	if !u.began {
		// On the first call, include everybody who may have had access: an earlier run may have stopped
		// after writing the file but before ending the sessions.
		people = append(people, u.cfg.Files.ListPossiblePeople(v.Map.Map)...)
		u.began = true
	}
	// Also include the keys that the previous call of revokeWritten allowed, even if they are not in
	// the file. A newer map may have revoked such a key just before that call, and the call would then
	// have marked the key as allowed again.
	last := u.allowed
	u.allowed = logins.Access{Ours: sshd.Authorized(v.Map.Map), People: admitted}
	revoked := u.cfg.Sessions.Revoke(append(nodes, last.Ours...), u.allowed.Ours)
	return u.cfg.Sessions.RevokePeople(append(people, last.People...), admitted) || revoked
}

// hasOnlyAllowedKeys reports whether v allows all of the cluster's keys in authorized_keys. That can be
// true even after a failed write: on a full disk, revoked keys are disabled, while new keys are
// missing.
func (u *Reconciler) hasOnlyAllowedKeys(ctx context.Context, v *candmap.View, t Trust) bool {
	nodes, people, err := u.cfg.Files.Written(ctx)
	allowed := logins.Access{Ours: sshd.Authorized(v.Map.Map), People: u.cfg.Files.People(v, t)}
	return err == nil && u.cfg.View() == v && allowed.Includes(logins.Access{Ours: nodes, People: people})
}

// followed records the view for which authorized_keys was last written, and whether its map was fresh
// then.
type followed struct {
	view  *candmap.View
	fresh bool
}

// round is the longest interval between full checks of the SSH files. It bounds how long another
// program's change can last if the kernel does not report it.
const round = 25 * time.Second

// Run maintains the SSH files until ctx is done. It renews the keys' expiry time while the map is
// fresh, and undoes other programs' changes to the cluster's entries.
func (u *Reconciler) Run(ctx context.Context) error {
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

// maintainFiles is the loop that updates the SSH files. It runs when ReconcilerConfig.News signals an update,
// when another program changes a file, when a person's access expires, and periodically (see
// chooseRound). Updates are frequent, so an update alone does not make it check the files for outside
// changes.
func (u *Reconciler) maintainFiles(ctx context.Context) error {
	var events <-chan struct{}
	if u.watch != nil {
		events = u.watch.News()
	}
	calm := newDebouncer(events)
	calm.noticed = func() {
		u.progress.Reopen()
		u.changes.noteEvent()
	}

	var due time.Time // time of the next full check of all files
	for onlyNews := false; ; {
		news := u.cfg.News.Wait()
		repairs := u.cfg.Files.Repairs()
		v := u.cfg.View()
		isForced := u.forceCheck.Swap(false) || u.followed.Load() == nil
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
			u.cfg.OnCheck()
			due = time.Now().Add(task.Align(chooseRound(v)))
		}
		pause := min(time.Until(due), cmp.Or(delay, round), u.untilNextExpiry(v))

		var err error
		if onlyNews, err = calm.wait(ctx, pause, news); err != nil {
			return err
		}
	}
}

// haveClientFilesChanged reports whether known_hosts or the ssh_config drop-in may have changed since
// the last call. It saves reading these files, which grow with the roster, after every event: most
// events are noded's own writes to authorized_keys.
func (u *Reconciler) haveClientFilesChanged() bool {
	return u.watch == nil || u.watch.PopChanged(u.cfg.Files.ListClientPaths()...)
}

// chooseRound returns the interval between full checks of the SSH files. It is at most an eighth of the
// lease on the nodes' keys.
func chooseRound(v *candmap.View) time.Duration {
	if v.Map == nil {
		return round
	}
	return min(round, v.Map.SSHLease()/8)
}

// followKeys brings authorized_keys and the SSH sessions up to date with v. Normally it skips a file
// that was already written for v. It checks the file anyway if the parameter check is true, if the
// map has become fresh or stale, or if the wall clock has jumped.
func (u *Reconciler) followKeys(ctx context.Context, v *candmap.View, check bool) (keysErr error) {
	last := u.followed.Load()

	// Detect a jump of the wall clock. Timers do not notice one, but sshd checks the keys' expiry times
	// against that clock.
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

// followRoster updates known_hosts and the ssh_config drop-in to match v. If check is true, it also
// undoes other programs' changes to them.
func (u *Reconciler) followRoster(ctx context.Context, v *candmap.View, check bool) error {
	// End revoked sessions first, so that they do not stay open while known_hosts is synced to disk.
	if len(u.cfg.Sessions.ListPending()) > 0 && changesKnownHosts(u.derived, v) {
		_ = u.cfg.Sessions.EndAllRevoked(ctx) // on failure, package logins retries and reports the error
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
	return old.Roster != next.Roster && !reflect.DeepEqual(Hosts(old.Roster), Hosts(next.Roster))
}

// untilNextExpiry returns the time until the next person's access expires. The result is capped at the
// longest interval between full checks of the SSH files.
func (u *Reconciler) untilNextExpiry(v *candmap.View) time.Duration {
	next := round
	for _, p := range u.cfg.Files.People(v, u.cfg.Trust()) {
		next = min(next, p.Until.Sub(u.cfg.Now()))
	}
	return next
}

// endExpired ends the sessions opened with nodes' keys once these keys have expired. sshd does not do
// that itself, since it checks the expiry time only at login.
func (u *Reconciler) endExpired(v *candmap.View) {
	until := u.cfg.Until()
	if until.IsZero() || u.cfg.Now().Before(until) {
		return
	}
	u.cfg.Sessions.Expire(sshd.Authorized(v.Map.Map), u.cfg.Now().Sub(until))
}
