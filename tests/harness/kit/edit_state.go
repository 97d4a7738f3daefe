package kit

import (
	"errors"
	"io"

	"github.com/hashicorp/raft"

	"rolekey/internal/paths"
	"rolekey/masterd/consensus"
	"rolekey/masterd/state"
	"rolekey/seal"
)

// EditState changes the replicated state on the disk of a masterd that is not running and
// is the only voter. The result becomes its newest snapshot.
func EditState(at paths.Layout, of seal.Context, edit func(*state.State) (*state.State, error)) error {
	ring, err := seal.OpenLocked(at.Keyring(), of, seal.LockKey{})
	if err != nil {
		return err
	}
	store, err := consensus.OpenStore(consensus.StoreConfig{Path: at.RaftDB(), Sealer: ring})
	if err != nil {
		return err
	}
	snaps, err := consensus.OpenSnapshots(consensus.SnapshotsConfig{Dir: at.SnapshotDir(), Keyring: ring})
	if err == nil {
		err = editNewest(store, snaps, edit)
	}
	return errors.Join(err, store.Close())
}

func editNewest(store *consensus.Store, snaps *consensus.Snapshots, edit func(*state.State) (*state.State, error)) error {
	st, meta, last, err := newestState(store, snaps)
	if err != nil {
		return err
	}
	if st, err = edit(st); err != nil {
		return err
	}
	b, err := state.EncodeSnapshot(st)
	if err != nil {
		return err
	}
	sink, err := snaps.Create(raft.SnapshotVersionMax, last.Index+1, last.Term, meta.Configuration, meta.ConfigurationIndex, nil)
	if err != nil {
		return err
	}
	if _, err := sink.Write(b); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

// newestState returns the newest snapshot with the log applied to it.
func newestState(store *consensus.Store, snaps *consensus.Snapshots) (*state.State, *raft.SnapshotMeta, raft.Log, error) {
	var entry raft.Log
	metas, err := snaps.List()
	if err != nil || len(metas) == 0 {
		return nil, nil, entry, errors.Join(errors.New("no snapshot"), err)
	}
	meta, r, err := snaps.Open(metas[0].ID)
	if err != nil {
		return nil, nil, entry, err
	}
	b, err := io.ReadAll(r)
	if err = errors.Join(err, r.Close()); err != nil {
		return nil, nil, entry, err
	}
	st, err := state.DecodeSnapshot(b)
	if err != nil {
		return nil, nil, entry, err
	}
	last, err := store.LastIndex()
	entry.Index, entry.Term = meta.Index, meta.Term
	for i := meta.Index + 1; err == nil && i <= last; i++ {
		if err = store.GetLog(i, &entry); err != nil || entry.Type != raft.LogCommand {
			continue
		}
		var c state.Command
		if c, err = state.DecodeCommand(entry.Data); err == nil {
			st, _ = st.Apply(c, entry.Index, entry.Term)
		}
	}
	return st, meta, entry, err
}
