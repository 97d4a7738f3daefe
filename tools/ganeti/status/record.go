package status

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/tools/ganeti"
)

// Dismiss silences the warnings about the keys with the given fingerprints, which let root on one node
// log in to another. It then stores a new report without those warnings.
func (u Upkeep) Dismiss(ctx context.Context, fingerprints []string) error {
	r, err := u.Check(ctx)
	if err != nil {
		return err
	}

	for _, key := range fingerprints {
		if !slices.ContainsFunc(r.MachineKeys.Keys, func(k MachineKey) bool { return k.Fingerprint == key }) {
			return cluster.Errorf(cluster.CodeNotFound,
				"%.60q is not the fingerprint of a machine key that opens another node", key).
				WithHint("%s names those keys", statusCommand)
		}
	}

	if err := u.distributeRecord(ctx, r.Snapshot, fingerprints); err != nil {
		return err
	}

	if r, err = u.Check(ctx); err != nil {
		return err
	}
	if slices.ContainsFunc(r.MachineKeys.Keys, func(k MachineKey) bool {
		return !k.Dismissed && slices.Contains(fingerprints, k.Fingerprint)
	}) {
		return cluster.Errorf(cluster.CodeConflict,
			"the dismissal was not stored, because the adoption is unfinished or has changed meanwhile").
			WithHint("see %s, and repeat the command", statusCommand)
	}

	return u.Store(ctx, r.ListRecords())
}

// planRecord returns the ganeti.Record that the nodes should store. It updates the Record's list of
// keys that give one node access to another. It also adds the given fingerprints to the keys whose
// warnings the administrator has dismissed.
//
// If any node could not be fully checked, some keys may have been missed. In that case, a node's stored
// keys are replaced only if this check found a key for that node.
func (s Snapshot) planRecord(dismissed []string) ganeti.Record {
	stored := ganeti.FindRecord(s.Config, s.Facts)
	next := stored.MakeSuccessor(s.Config, time.Now())
	next.Dismissed = slices.Compact(slices.Sorted(slices.Values(append(next.Dismissed, dismissed...))))
	next.MachineKeys = s.MachineKeys.IndexByHolder()
	if len(s.Failures)+len(s.MachineKeys.Unknown) > 0 && len(stored.MachineKeys) > 0 {
		next.MachineKeys = maps.Clone(stored.MachineKeys)
		maps.Copy(next.MachineKeys, s.MachineKeys.IndexByHolder())
	}
	if slices.Equal(next.Dismissed, stored.Dismissed) && reflect.DeepEqual(next.MachineKeys, stored.MachineKeys) {
		return stored
	}
	return next
}

// distributeRecord writes the result of planRecord to the nodes that do not have it, such as new nodes.
// It acts only if Rolekey manages the SSH keys of the Ganeti cluster (mode GanetiFull).
func (u Upkeep) distributeRecord(ctx context.Context, s Snapshot, dismissed []string) error {
	record := s.planRecord(dismissed)
	lacking := slices.DeleteFunc(slices.Sorted(maps.Keys(s.Facts)), func(n cluster.Name) bool {
		return s.Facts[n].Record.Changed.Equal(record.Changed)
	})
	if !s.isFull() || !record.IsStored() || len(lacking) == 0 {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, 2*inspectLimit)
	defer cancel()

	unlock, err := u.Lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()

	machines := u.Connect(s.Config)
	// Inspect Ganeti's master again while holding the lock, because "rolekey ganeti release" or
	// "dismiss" may have run since s was collected.
	own, err := machines[s.Config.Master].Inspect(ctx)
	if err != nil || own.Installed != cluster.GanetiFull || !own.Record.Changed.Equal(s.Facts[s.Config.Master].Record.Changed) {
		return err
	}

	if err := errors.Join(task.Map(lacking, maxParallel, func(n cluster.Name) error { return machines[n].StoreRecord(ctx, record) })...); err != nil {
		return fmt.Errorf("store the record of the adoption: %w", err)
	}
	return nil
}
