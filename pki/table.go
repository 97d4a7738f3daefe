package pki

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"rolekey/cluster"
)

// Table holds the admission records of a cluster by ID. It is part of the
// replicated state, so the result of every method depends only on the table and the
// arguments.
type Table map[cluster.UUID]Record

// Validate checks a table that was decoded.
func (t Table) Validate() error {
	if len(t) > maxRecords {
		return fmt.Errorf("check admission records: found %d, the limit is %d", len(t), maxRecords)
	}
	for id, r := range t {
		if id != r.ID {
			return fmt.Errorf("check admission records: record %s is stored under the id %s", r.ID, id)
		}
		if err := r.Validate(); err != nil {
			return err
		}
	}
	return nil
}

// Add adds a new record and deletes the ones that are not needed any more. It
// revokes earlier records for the same node and returns their IDs: only the newest
// string is valid, so whoever loses one can simply make another.
func (t Table) Add(r Record, now time.Time) (superseded []cluster.UUID, err error) {
	if err := r.Validate(); err != nil {
		return nil, cluster.Errorf(cluster.CodeBadFormat, "%v", err)
	}
	if r.State != RecordOpen {
		return nil, cluster.Errorf(cluster.CodeBadFormat, "new admission record in state %s", r.State)
	}
	if _, ok := t[r.ID]; ok {
		return nil, cluster.Errorf(cluster.CodeConflict, "admission record %s exists", r.ID)
	}

	t.Prune(now)
	if len(t) >= maxRecords {
		return nil, cluster.Errorf(cluster.CodeBusy, "the cluster has %d admission records and cannot store more", maxRecords).
			WithHint("Try again later: records are deleted 7 days after they expire.")
	}

	for _, old := range t.List() {
		if (old.Name == r.Name || old.Node == r.Node) && (old.State == RecordOpen || old.State == RecordBound) {
			old.State = RecordRevoked
			t[old.ID] = old
			superseded = append(superseded, old.ID)
		}
	}

	t[r.ID] = r
	return superseded, nil
}

// Lookup returns a record, or CodeTokenUnknown.
func (t Table) Lookup(id cluster.UUID) (Record, error) {
	r, ok := t[id]
	if !ok {
		return Record{}, cluster.Errorf(cluster.CodeTokenUnknown, "the cluster does not know this join token").
			WithHint("It was revoked, expired long ago, or belongs to another cluster. Make a new one on the master: " +
				"gnt-node add NAME, or gnt-node add --readd NAME for a machine that was set up again")
	}
	return r, nil
}

// Bind is Record.Bind on the record id.
func (t Table) Bind(id cluster.UUID, now time.Time, name cluster.Name, remote netip.Addr, key cluster.Digest) (Record, error) {
	return t.update(id, func(r Record) (Record, error) { return r.Bind(now, name, remote, key) })
}

// Spend is Record.Spend on the record id.
func (t Table) Spend(id cluster.UUID, key cluster.Digest) (Record, error) {
	return t.update(id, func(r Record) (Record, error) { return r.Spend(key) })
}

// Revoke is Record.Revoke on the record id.
func (t Table) Revoke(id cluster.UUID) (Record, error) {
	return t.update(id, Record.Revoke)
}

func (t Table) update(id cluster.UUID, change func(Record) (Record, error)) (Record, error) {
	r, err := t.Lookup(id)
	if err != nil {
		return Record{}, err
	}
	if r, err = change(r); err != nil {
		return Record{}, err
	}
	t[id] = r
	return r, nil
}

// Binding returns the newest record that bound this key for this node, in any
// state. When an identity certificate is used for the first time, Spend decides
// whether it is valid. A node with neither such a record nor a pin in the roster is
// unknown.
func (t Table) Binding(node cluster.NodeID, key cluster.Digest) (Record, bool) {
	for _, r := range slices.Backward(t.List()) {
		if r.Node == node && r.Bound == key && !key.IsZero() {
			return r, true
		}
	}
	return Record{}, false
}

// Prune deletes the records that are not needed any more.
func (t Table) Prune(now time.Time) {
	maps.DeleteFunc(t, func(_ cluster.UUID, r Record) bool { return !now.Before(r.keepUntil()) })
}

// List returns the records, the oldest first.
func (t Table) List() []Record {
	return slices.SortedFunc(maps.Values(t), func(a, b Record) int {
		return cmp.Or(a.Created.Compare(b.Created), slices.Compare(a.ID[:], b.ID[:]))
	})
}
