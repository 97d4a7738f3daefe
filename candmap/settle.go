package candmap

import (
	"context"
	"slices"
	"sync"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/clocks"
	"rolekey/internal/finding/fault"
	"rolekey/internal/finding/textform"
)

// Unfinished is the problem in an acknowledgement that was sent before the view was
// applied.
//
// Deprecated: Use the codes in Ack.Faults.
const Unfinished = textform.NodeUnfinished

// done records which parts of the view have reached the files. Whatever differs from the
// view in force is still to be done, so nothing else must be remembered when an effect
// fails, panics or is overtaken.
type done struct {
	mu       sync.Mutex
	applied  *View
	current  *Verified
	roster   *Roster
	synced   *Roster // the last one that was also synced
	missing  []cluster.Digest
	problems map[fault.Code]string // by kind of work
}

// enforce puts next in force, without touching the disk. The caller holds turn.
func (k *Keeper) enforce(ctx context.Context, old, next *View, taken []*Verified) {
	if next.Map == old.Map && next.Roster == old.Roster {
		return
	}
	prev := old.Map
	for _, v := range taken {
		k.chain.add(Link{At: v.At(), Hash: v.Hash, Authority: v.ChangesAuthority(prev)}, v.Envelope)
		prev = v
	}
	k.noteSkip(old.Map, next.Map)
	k.swap(next)
	defer k.revoked.Store(next) // also after a panic, so that the files still follow the view
	k.cfg.Effects.Revoke(context.WithoutCancel(ctx), old, next)
}

// swap makes next the view. From this moment every check uses it.
func (k *Keeper) swap(next *View) {
	k.news.Lock()
	defer k.news.Unlock()
	if old := k.view.Swap(next); old.Map != nil && next.At().Newer(old.At()) {
		allowance := clocks.FindAllowance(clocks.Level, next.Map.Lease())
		k.setLease(k.lease.Load().followMap(next.Map.Issued, allowance, k.cfg.Clocks()))
	} else {
		k.noteVerifiedTime(next.Map.Issued)
	}
	if k.newest == nil || k.newest.At().Newer(next.At()) {
		return
	}
	if k.newest.Map != next.Map.Hash {
		k.newest = nil // of an older map
		return
	}
	k.noteVerifiedTime(k.newest.Time)
}

// settle applies and persists the view in k.revoked, and every view that replaces it
// meanwhile. If another call is doing that and ctx ends first, that call or Run does the
// work. Data that may be lost in a crash is left to Run, unless all is set.
func (k *Keeper) settle(ctx context.Context, all bool) {
	if err := k.acquireLock(ctx, k.disk); err != nil {
		return
	}
	defer k.giveBack(k.disk)
	ctx = context.WithoutCancel(ctx)
	for {
		view := k.revoked.Load()
		k.settleOnce(ctx, view)
		if k.revoked.Load() == view {
			break
		}
	}
	if all || !k.running.Load() || k.cfg.Provides(k.View()) {
		k.saveRest()
		return
	}
	select {
	case k.later <- struct{}{}:
	default:
	}
}

// saveRest saves data for which only the acknowledgement of a candidate waits: maps that
// changed no authority, and a roster that only adds to the one on disk. If lost, both are
// fetched again. The caller holds disk.
func (k *Keeper) saveRest() {
	if k.chain.hasUnsavedAuthority() {
		k.recordOutcome(fault.ChainUnsaved, k.chain.save())
	}
	k.saveRoster(k.revoked.Load())
}

// rosterSyncer is a Store that can sync a roster to its disk.
type rosterSyncer interface {
	writeRoster(index cluster.Digest, docs map[cluster.Digest][]byte, sync bool) error
}

// saveRoster saves the roster of a view. A candidate syncs it: after a power failure the voters need it to
// find and recognize each other, and before an election nobody could send it.
func (k *Keeper) saveRoster(v *View) {
	d := &k.done
	r := v.Roster
	syncer, canSync := k.cfg.Store.(rosterSyncer)
	switch {
	case r == nil:
	case canSync && k.cfg.Provides(v):
		if d.synced != r && k.recordOutcome(fault.RosterUnsaved, syncer.writeRoster(r.Hash(), r.Docs(), true)) {
			k.updateDone(func() { d.roster, d.synced = r, r })
		}
	case d.roster == r:
		k.recordOutcome(fault.RosterUnsaved, nil) // a former candidate need not sync it
	case k.recordOutcome(fault.RosterUnsaved, k.cfg.Store.SaveRoster(r.Hash(), r.Docs())):
		k.updateDone(func() { d.roster = r })
	}
}

func (k *Keeper) settleOnce(ctx context.Context, view *View) {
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
		k.saveRoster(view) // so that a restart does not admit the removed nodes again
	}
	if k.cfg.OnChange != nil && k.announced != view {
		k.announced = view
		k.cfg.OnChange(view)
	}
}

// updateDone changes done. Only settle writes it; ack reads it.
func (k *Keeper) updateDone(change func()) {
	k.done.mu.Lock()
	defer k.done.mu.Unlock()
	change()
}

// recordOutcome records the outcome of one kind of work and reports whether it is done.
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

// Unsaved describes, for people, the data that could not be written to disk.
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

// Ack describes what this node holds, without waiting for unfinished work.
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
