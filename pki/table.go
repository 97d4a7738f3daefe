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

// Table holds the records of a cluster's join tokens, keyed by record ID. It is part of the replicated
// state, so its methods are deterministic: their results depend only on the table and the arguments.
type Table map[cluster.UUID]Record

// Validate returns an error if t is too large or has a malformed entry. Call it after decoding a table.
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

// Add stores the record of a new join token and prunes old records. It revokes the open or bound
// records for the same node and returns their IDs. Only a node's newest token is therefore valid, and a
// lost token can simply be replaced by creating another.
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

// Lookup returns the record with the given ID, or an error with CodeTokenUnknown if there is none.
func (t Table) Lookup(id cluster.UUID) (Record, error) {
	r, ok := t[id]
	if !ok {
		return Record{}, cluster.Errorf(cluster.CodeTokenUnknown, "the cluster does not know this join token").
			WithHint("It was revoked, expired long ago, or belongs to another cluster. Make a new one on the master: " +
				"gnt-node add NAME, or gnt-node add --readd NAME for a machine that was set up again")
	}
	return r, nil
}

// Bind calls Record.Bind on the record with the given ID and stores the result.
func (t Table) Bind(id cluster.UUID, now time.Time, name cluster.Name, remote netip.Addr, key cluster.Digest) (Record, error) {
	return t.update(id, func(r Record) (Record, error) { return r.Bind(now, name, remote, key) })
}

// Spend calls Record.Spend on the record with the given ID and stores the result.
func (t Table) Spend(id cluster.UUID, key cluster.Digest) (Record, error) {
	return t.update(id, func(r Record) (Record, error) { return r.Spend(key) })
}

// Revoke calls Record.Revoke on the record with the given ID and stores the result.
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

// Binding finds the join tokens that the given node has used with the given key. It returns the newest
// token's record, or false if there is none. The record may be in any state, even revoked. Spend checks
// the state when the node first uses its identity certificate. The cluster recognizes a node only by
// such a record or by a key in the roster.
func (t Table) Binding(node cluster.NodeID, key cluster.Digest) (Record, bool) {
	for _, r := range slices.Backward(t.List()) {
		if r.Node == node && r.Bound == key && !key.IsZero() {
			return r, true
		}
	}
	return Record{}, false
}

// Prune deletes the records whose retention period is over at time now.
func (t Table) Prune(now time.Time) {
	maps.DeleteFunc(t, func(_ cluster.UUID, r Record) bool { return !now.Before(r.keepUntil()) })
}

// List returns the records, the oldest first.
func (t Table) List() []Record {
	return slices.SortedFunc(maps.Values(t), func(a, b Record) int {
		return cmp.Or(a.Created.Compare(b.Created), slices.Compare(a.ID[:], b.ID[:]))
	})
}
