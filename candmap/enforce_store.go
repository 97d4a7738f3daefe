package candmap

import (
	"context"
	"slices"
	"sync"

	"go.uber.org/zap"

	"rolekey/candmap/clocks"
	"rolekey/cluster"
	"rolekey/internal/report/fault"
	"rolekey/internal/report/textform"
	"rolekey/internal/task"
)

// done records which view was last applied, and which map and roster were last saved. The Keeper finds
// outstanding work by comparing these with the view in force. So it needs no other state to retry a
// step that failed, panicked or was superseded by a newer view.
type done struct {
	mu       sync.Mutex
	applied  *View
	current  *Verified
	roster   *Roster
	synced   *Roster // the last roster that was both saved and synced to disk
	missing  []cluster.Digest
	problems map[fault.Code]string // error text for each step whose last attempt failed
}

// enforce replaces the old view with the next one and calls Effects.Revoke, without touching the disk. It
// also adds the given, newly accepted maps to the chain. The caller must hold k.installLock.
func (k *Keeper) enforce(ctx context.Context, old, next *View, taken []*Verified) {
	if next.Map == old.Map && next.Roster == old.Roster {
		return
	}
	prev := old.Map
	for _, v := range taken {
		k.chain.add(Link{At: v.At(), Hash: v.Hash, Authority: v.ChangesAuthority(prev)}, v.Envelope)
		prev = v
	}
	k.recordSkip(old.Map, next.Map)
	k.swap(next)
	// Store the view in a defer, so that the files are updated to match it even if Revoke panics.
	defer k.revoked.Store(next)
	k.cfg.Effects.Revoke(context.WithoutCancel(ctx), old, next)
}

// swap makes the given view current and updates the lease. From this moment every access check uses
// that view.
func (k *Keeper) swap(next *View) {
	k.news.Lock()
	defer k.news.Unlock()

	switch old := k.view.Swap(next); {
	case old.Map == next.Map:
		// Only the roster has changed. That does not show that the map, which may come from the disk, is
		// current.
	case old.Map != nil && next.At().Newer(old.At()):
		allowance := clocks.FindAllowance(clocks.Level, next.Map.Lease())
		k.setLease(k.lease.Load().followMap(next.Map.Issued, allowance, k.cfg.Clocks()))
	default:
		k.renewLeaseFrom(next.Map.Issued)
	}

	if k.newest == nil || k.newest.At().Newer(next.At()) {
		return
	}
	if k.newest.Map != next.Map.Hash {
		k.newest = nil // discard the beacon, which is for an older map
		return
	}
	k.renewLeaseFrom(k.newest.Time)
}

// enforceAndStore applies and stores the view in k.revoked, and starts over if k.revoked changes in the
// meantime. If ctx is done while another call holds the disk lock, it returns and leaves the work to that
// call or to Run.
//
// Some data can be fetched again after a crash. If the argument all is true, enforceAndStore writes this data
// too. Otherwise it may leave these writes to Run.
func (k *Keeper) enforceAndStore(ctx context.Context, all bool) {
	if err := k.acquireLock(ctx, k.disk); err != nil {
		return
	}
	defer k.releaseLock(k.disk)

	ctx = context.WithoutCancel(ctx)
	for {
		view := k.revoked.Load()
		k.enforceAndStoreOnce(ctx, view)
		if k.revoked.Load() == view {
			break
		}
	}

	if all || !k.running.Load() || k.cfg.Provides(k.View()) {
		k.savePostponed()
		return
	}
	task.Poke(k.later)
}

// savePostponed does the writes that Keeper.enforceAndStore may postpone. It saves the roster, and also the
// chain if a change of the signing authority is still unsaved. The caller must hold the lock k.disk.
//
// A candidate waits for these writes before it acknowledges a map. Other nodes need not wait, because
// they can fetch lost data again.
func (k *Keeper) savePostponed() {
	if k.chain.hasUnsavedSigners() {
		k.recordOutcome(fault.ChainUnsaved, k.chain.save())
	}
	k.saveRoster(k.revoked.Load())
}

// saveRoster saves the roster of v. On a candidate it also syncs the files. After a power failure, the
// voters need the roster to find and authenticate each other. Until they have elected a master, no node
// could send them the roster.
func (k *Keeper) saveRoster(v *View) {
	d := &k.done
	r := v.Roster

	switch {
	case r == nil:
	case k.cfg.Provides(v):
		if d.synced != r && k.recordOutcome(fault.RosterUnsaved, k.cfg.Store.SyncRoster(r.Hash(), r.Docs())) {
			k.updateDone(func() { d.roster, d.synced = r, r })
		}
	case d.roster == r:
		// The roster is saved. Clear any error from a failed sync, which does not matter once the node
		// has stopped being a candidate.
		k.recordOutcome(fault.RosterUnsaved, nil)
	case k.recordOutcome(fault.RosterUnsaved, k.cfg.Store.SaveRoster(r.Hash(), r.Docs())):
		k.updateDone(func() { d.roster = r })
	}
}

func (k *Keeper) enforceAndStoreOnce(ctx context.Context, view *View) {
	if view.Map == nil {
		return
	}

	d := &k.done
	if d.applied != view && k.recordOutcome(fault.NotApplied, k.cfg.Effects.Apply(ctx, view)) {
		k.updateDone(func() { d.applied = view })
		k.cfg.Log.Info("view in force", zap.Stringer("version", view.At()), zap.Bool("roster_complete", view.Complete()))
	}

	k.recordOutcome(fault.ChainUnsaved, k.chain.save())
	if d.current != view.Map && k.recordOutcome(fault.MapUnsaved, k.cfg.Store.SaveCurrent(view.Map.Envelope)) {
		k.updateDone(func() { d.current = view.Map })
	}
	if view.Roster.lacksPinOf(d.roster) {
		// Keys were removed from the roster. Save it immediately, so that a restart does not admit the
		// removed nodes again.
		k.saveRoster(view)
	}

	if k.cfg.OnChange != nil && k.announced != view {
		k.announced = view
		k.cfg.OnChange(view)
	}
}

// updateDone calls change, which modifies k.done, while holding k.done.mu. The lock is needed because
// Ack reads k.done concurrently.
func (k *Keeper) updateDone(change func()) {
	k.done.mu.Lock()
	defer k.done.mu.Unlock()
	change()
}

// recordOutcome records err as the result of one step of applying or saving a map, for Ack to report.
// The fault code identifies the step. If err is nil, recordOutcome clears any earlier failure of the
// step and returns true.
func (k *Keeper) recordOutcome(what fault.Code, err error) bool {
	k.done.mu.Lock()
	defer k.done.mu.Unlock()
	if err == nil {
		delete(k.done.problems, what)
		return true
	}
	k.done.problems[what] = err.Error()
	k.cfg.Log.Warn("map is in force, but some work failed and will be repeated", zap.String("what", string(what)), zap.Error(err))
	return false
}

// Unsaved returns human-readable error messages for the data that could not be written to disk.
func (k *Keeper) Unsaved() (list []string) {
	k.done.mu.Lock()
	defer k.done.mu.Unlock()
	for what, problem := range k.done.problems {
		if what != fault.NotApplied {
			list = append(list, problem)
		}
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// Ack returns an acknowledgement that describes this node's current map and how far it has been applied
// and saved. It does not wait for unfinished work.
func (k *Keeper) Ack() Ack {
	v := k.View()
	a := Ack{Version: v.At(), Fresh: k.Fresh(), Age: k.lease.Load().Age(k.cfg.Clocks())}
	if v.Map == nil {
		return a
	}
	a.Hash = v.Map.Hash

	d := &k.done
	d.mu.Lock()
	defer d.mu.Unlock()

	a.Durable = d.current == v.Map
	a.Missing = d.missing
	for _, code := range []fault.Code{fault.NotApplied, fault.ChainUnsaved, fault.MapUnsaved, fault.RosterUnsaved} {
		if text, failed := d.problems[code]; failed {
			a.Faults = append(a.Faults, fault.Fault{Code: code, Text: text})
		} else if code == fault.NotApplied && d.applied != v {
			a.Faults = append(a.Faults, fault.Fault{Code: fault.Unfinished, Text: "it has not finished applying the map"})
		}
	}

	a.Enforced = !a.Faults.WeakensMap()
	a.Problems = textform.FormatAckProblems(a.Faults)
	return a
}
