package candmap

import (
	"go.uber.org/zap"

	"rolekey/cluster"
)

// completeRoster sets next.Roster to the roster that next.Map refers to. It takes the roster's
// documents from the argument docs and from memory. If some are missing, it keeps the available ones
// for a later call, and drops documents of other rosters. completeRoster must not wait for the disk.
func (k *Keeper) completeRoster(next *View, docs [][]byte) {
	missing := k.assemble(next, docs)
	k.updateDone(func() { k.done.missing = missing })
}

func (k *Keeper) assemble(next *View, docs [][]byte) (missing []cluster.Digest) {
	if next.Complete() {
		return nil
	}

	want := next.Map.Roster
	given := map[cluster.Digest][]byte{}
	var change []byte
	for _, d := range docs[:min(len(docs), RosterBuckets+1)] {
		if next.Roster.isChangeTo(d, want) {
			change = d
		}
		given[cluster.DigestOf(d)] = d
	}

	find := func(d cluster.Digest) []byte {
		if b := given[d]; b != nil {
			return b
		}
		if b := k.staged[d]; b != nil || next.Roster == nil {
			return b
		}
		return next.Roster.Docs()[d]
	}

	r, err := k.cfg.Assemble(next.Roster, want, change, find)
	if err == nil {
		next.Roster = r
		k.staged = nil
		return nil
	}

	later := k.recordNewerFormat(next.Map, err)
	missing = k.stageDocs(want, find)
	if len(missing) == 0 && !later {
		k.cfg.Log.Error("roster named by the map is not valid", zap.Error(err))
	}
	return missing
}

// stageDocs collects in k.staged the available documents of the roster with the given hash, and returns
// the hashes of the missing documents. The callback looks up a document by hash.
func (k *Keeper) stageDocs(want cluster.Digest, find func(cluster.Digest) []byte) (missing []cluster.Digest) {
	staged := map[cluster.Digest][]byte{}
	defer func() { k.staged = staged }()

	index := find(want)
	ri, err := ParseRosterIndex(index, want)
	if err != nil {
		return []cluster.Digest{want}
	}

	staged[want] = index
	for _, d := range ri.Buckets {
		if b := find(d); b != nil {
			staged[d] = b
		}
	}
	return ri.Missing(func(d cluster.Digest) bool { return staged[d] != nil })
}
