package services

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/report/audit"
	"rolekey/internal/task"
	"rolekey/rpc"
)

// updateFiles makes one attempt to bring the grants' files in line with the map, as summarized in the
// argument want. It returns errChanged if a new map changes the grants, the CA data or the master in
// the meantime.
func (f *Follower) updateFiles(ctx context.Context, want Want) error {
	if !want.Known {
		return nil
	}

	f.status.begin()
	defer f.status.end()
	if want.List.IsZero() {
		return task.Contain(f.loseAll)
	}

	defer f.cfg.Tracker.PauseRestarts()()
	ctx, stop := f.whileWanted(ctx, want)
	defer stop()

	err := task.Contain(func() error { return f.applyGrants(ctx, want) })
	f.writeState()
	f.keepReserve()

	if errors.Is(context.Cause(ctx), errChanged) {
		return errChanged
	}
	return err
}

// applyGrants updates the grants' files as the argument want specifies: removals and revocations first,
// then additions. A failure of one grant does not keep the others from being updated.
func (f *Follower) applyGrants(ctx context.Context, want Want) error {
	k, values, err := f.loadGrants(ctx, want)
	if err != nil {
		return err
	}

	disk, err := f.read(k)
	if err != nil {
		return err
	}

	c, err := k.cut(disk)
	f.trackGrants(k, disk, c.lost)
	err = errors.Join(err, f.remove(c.lost), f.writeRevocations(ctx, want, c.revise))
	f.status.follow(k, want, err == nil && !c.hasUnreadable)

	err = errors.Join(err, f.add(ctx, want, k, disk, values))
	f.cfg.Units.Only(k.units()...)
	if err != nil {
		return err
	}
	return context.Cause(ctx)
}

// add writes the missing secrets and files, and obtains the certificates that are due. values holds the
// contents that the master has already sent, by digest.
func (f *Follower) add(ctx context.Context, want Want, k *known, disk map[string]held, values map[cluster.Digest][]byte) error {
	f.bar(k, disk)
	p := k.plan(disk, values, f.cfg.Now())
	f.status.plan(p)
	errs := append(p.barred, f.complete(ctx, want, k, disk, p))
	return errors.Join(append(errs, f.write(ctx, want, p.values, f.received), f.issue(ctx, want, k, p.due))...)
}

// complete fetches the secrets and file texts in p.absent from the master, and updates p.values with
// the files to write.
func (f *Follower) complete(ctx context.Context, want Want, k *known, disk map[string]held, p *plan) error {
	if len(p.absent) == 0 {
		return nil
	}

	_, values, err := f.fetch(ctx, want, p.absent)
	if err != nil {
		return err
	}

	again := k.plan(disk, values, f.cfg.Now())
	p.values = again.values
	if len(again.absent) > 0 {
		return errors.New("the master did not send all secrets and files")
	}
	return nil
}

// loadGrants returns the grants and CA data whose digests are in the argument want. It uses the cached
// copy if the digests match. Otherwise it fetches the data from the master, and also returns the
// secrets and file texts in the reply.
func (f *Follower) loadGrants(ctx context.Context, want Want) (*known, map[cluster.Digest][]byte, error) {
	if f.known.follows(&want) {
		return f.known, nil, nil
	}
	return f.fetch(ctx, want, nil)
}

// fetch requests this node's grants from the master, verifies them against the digests from the map,
// and caches them. It also returns the secrets and file texts in the reply, by digest. The reply
// contains those that are not installed yet, and those whose digests are in the parameter absent.
func (f *Follower) fetch(ctx context.Context, want Want, absent []cluster.Digest) (*known, map[cluster.Digest][]byte, error) {
	if want.Master.IsZero() {
		return nil, nil, errNoMaster
	}

	reply, err := f.cfg.Master.Grants(ctx, want.Master, rpc.GrantsRequest{Have: valuesOf(f.status.files(), absent)})
	if err != nil {
		return nil, nil, fmt.Errorf("ask the master for the grants of this node: %w", err)
	}

	k := &known{List: reply.List, Trust: reply.Trust, CRLs: reply.CRLs}
	if err := k.complete(f.cfg.Self, &want); err != nil {
		return nil, nil, err
	}
	f.known = k

	values := map[cluster.Digest][]byte{}
	for _, v := range reply.Values {
		values[grants.Commitment(v.Salt, v.Value)] = v.Value
	}
	return k, values, nil
}

var errNoMaster = cluster.Errorf(cluster.CodeNotMaster, "no master is known")

// read returns the state on disk of each grant that has files, or had files at the last update, by
// grant name.
func (f *Follower) read(k *known) (map[string]held, error) {
	made := f.status.files()
	names, err := f.names(made)
	if err != nil {
		return nil, err
	}

	found := make([]held, len(names))
	_ = inParallel(names, func(n int, name string) error {
		h := &found[n]
		h.made = made[name]
		if i := k.List.Item(name); i != nil {
			h.barred = task.Contain(func() (err error) {
				h.faults = len(f.cfg.Files.Problems(name, i.Group)) > 0
				h.files, err = f.cfg.Files.Files(name)
				return err
			})
		}
		return nil
	})

	disk := map[string]held{}
	for n, name := range names {
		disk[name] = found[n]
	}
	return disk, nil
}

// bar finds the grants whose Unix group does not exist on this machine. The files of such a grant
// cannot be written, so bar stores the error in the grant's entry in the argument disk.
func (f *Follower) bar(k *known, disk map[string]held) {
	for _, i := range k.List.Items {
		if valueless(i) {
			continue
		}
		if err := task.Contain(func() error { return f.cfg.Files.Ready(i.Name, i.Group) }); err != nil {
			have := disk[i.Name]
			have.barred = err
			disk[i.Name] = have
		}
	}
}

// names returns the sorted names of the grants that have files on disk, or that appear in the given
// record of installed files.
func (f *Follower) names(made map[string]made) ([]string, error) {
	names, err := f.cfg.Files.Names()
	names = slices.AppendSeq(names, maps.Keys(made))
	slices.Sort(names)
	return slices.Compact(names), err
}

// Lose removes the files of all grants at once if the map gives this node no grants. Otherwise it does
// nothing.
func (f *Follower) Lose() error {
	want := f.cfg.Want()
	if !want.Known || !want.List.IsZero() {
		return nil
	}
	if f.status.follows(want.List, want.Trust, true) {
		return nil
	}
	if err := f.loseAll(); !errors.Is(err, errChanged) {
		return err
	}
	return nil
}

func (f *Follower) loseAll() error {
	f.disk.Lock()
	defer f.disk.Unlock()

	if want := f.cfg.Want(); !want.Known || !want.List.IsZero() {
		return errChanged
	}

	f.cfg.Tracker.TrackGrants()
	names, err := f.names(f.status.files())
	if err == nil {
		err = f.removeNow(names)
	}

	if err == nil {
		f.status.recordNoFiles(f.cfg.Want())
		f.cfg.Units.Only()
		f.releaseReserve()
		f.writeState()
	}
	return err
}

// remove deletes the files of grants that this node has lost.
func (f *Follower) remove(names []string) error {
	f.disk.RLock()
	defer f.disk.RUnlock()
	return f.removeNow(names)
}

// removeNow deletes the files of the named grants and schedules reloads of their units. It deletes
// first, because scheduling writes to disk, and a full disk must not keep a key on this node. A grant
// stays in the status until its reload is scheduled, so that a failure is retried. The caller must hold
// f.disk.
func (f *Follower) removeNow(names []string) error {
	made := f.status.files()
	return inParallel(names, func(_ int, name string) error {
		if err := f.cfg.Files.Remove(name); err != nil {
			return fmt.Errorf("remove the files of grant %s: %w", name, err)
		}

		if unit := made[name].Reload; unit != "" {
			if err := f.cfg.Units.Need(unit); err != nil {
				return err
			}
		}

		f.status.put(name, nil)
		f.cfg.Audit.Write(audit.Event{Act: audit.GrantLost, Target: name})
		f.cfg.Log.Info("this node has lost a grant: its files are removed", zap.String("grant", name))
		return nil
	})
}

// write applies the given changes to the grants' files, and schedules the reload or restart of the
// affected units. Before writing the files, it records on disk that these reloads and restarts are due.
// It invokes the callback for each grant whose files have changed.
func (f *Follower) write(ctx context.Context, want Want, changes []change, told func(change)) (err error) {
	if len(changes) == 0 {
		return nil
	}

	finish, err := f.announceChanges(changes)
	if err != nil {
		return err
	}
	var done []change
	defer func() { err = errors.Join(err, finish(done)) }()

	changed := make([]bool, len(changes))
	err = inParallel(changes, func(n int, c change) (err error) {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if changed[n], err = f.put(want, c); err != nil {
			f.status.fail(c.item.Name, err)
			err = fmt.Errorf("grant %s: %w", c.item.Name, err)
		}
		return err
	})

	for n, c := range changes {
		if changed[n] {
			done = append(done, c)
		}
	}

	for _, c := range done {
		told(c)
	}
	return err
}

// put writes the files of one grant. It returns errChanged instead if the map's grants differ from
// those in the argument want.
func (f *Follower) put(want Want, c change) (changed bool, err error) {
	f.disk.RLock()
	defer f.disk.RUnlock()

	if now := f.cfg.Want(); !now.same(&want) {
		return false, errChanged
	}

	err = task.Contain(func() (err error) {
		changed, err = f.cfg.Files.Put(c.item.Name, c.item.Group, c.files)
		return err
	})
	if err == nil {
		f.status.put(c.item.Name, &c.made)
	}
	return changed, err
}

// revised logs that a grant's root certificates or CRLs have been updated.
func (f *Follower) revised(c change) {
	f.cfg.Log.Debug("a service has a new list of revoked certificates", zap.String("grant", c.item.Name))
}

// received records in the status and the audit log that a grant has a new secret or file.
func (f *Follower) received(c change) {
	f.status.report(rpc.GrantReport{Name: c.item.Name})
	names := strings.Join(slices.Sorted(maps.Keys(c.files)), ",")
	f.cfg.Audit.Write(audit.Event{Act: audit.GrantReceived, Target: c.item.Name, After: audit.Values{"files": names}})
	f.cfg.Log.Info("files for services are new", zap.String("grant", c.item.Name))
}

// writers is the number of grants that are written concurrently, which lets the disk combine their
// syncs.
const writers = 16

// inParallel calls do for every element, and returns all errors.
func inParallel[T any](list []T, do func(n int, e T) error) error {
	errs := make([]error, len(list))
	task.ForEach(list, writers, func(n int, e T) { errs[n] = task.Contain(func() error { return do(n, e) }) })
	return errors.Join(errs...)
}
