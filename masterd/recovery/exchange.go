package recovery

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"rolekey/candmap"
	"rolekey/internal/atomicfile"
	"rolekey/masterd/consensus"
	"rolekey/masterd/signer"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// A recovered state is first written to a temporary directory. Renaming that directory commits the
// recovery: the old state is valid before the rename, and the new state after it. The files are then
// moved to their final locations, which destroys the old state. After a crash, Resume finishes moving
// them. The recovered map stays in the directory until noded has accepted it.
const (
	tmpSuffix    = ".tmp"
	recoveredMap = "map.json"
)

// commit writes s as the start of a new raft log, saves the signed map m with it, and replaces the old
// state with the result.
func (r *Recovery) commit(s *state.State, id raft.ServerID, m rpc.MapDelivery, index, term uint64) error {
	dir := r.Paths.RecoveryDir()
	tmp := dir + tmpSuffix
	// Remove the directories left by an earlier recovery, which this one supersedes.
	for _, p := range []string{tmp, dir} {
		if err := os.RemoveAll(p); err != nil {
			return err
		}
	}

	if err := os.Mkdir(tmp, 0o700); err != nil {
		return err
	}
	if err := r.writeState(tmp, s, id, index, term); err != nil {
		return err
	}

	b, err := json.Marshal(m)
	if err == nil {
		err = atomicfile.Write(filepath.Join(tmp, recoveredMap), b, atomicfile.Durable(0o600))
	}
	if err == nil {
		err = r.Crash("commit")
	}
	if err == nil {
		err = os.Rename(tmp, dir)
	}
	if err == nil {
		err = atomicfile.SyncDir(r.Paths.MasterdDir())
	}
	if err != nil {
		return err
	}

	return r.Resume()
}

func (r *Recovery) writeState(dir string, s *state.State, id raft.ServerID, index, term uint64) error {
	ring := r.Vault.Keyring()
	store, err := consensus.OpenStore(consensus.StoreConfig{Path: inside(dir, r.Paths.RaftDB()), Sealer: ring})
	if err != nil {
		return err
	}

	snaps, err := consensus.OpenSnapshots(consensus.SnapshotsConfig{Dir: inside(dir, r.Paths.SnapshotDir()), Keyring: ring})
	if err == nil {
		err = signer.RecordSigned(store, s.Head())
	}
	if err == nil {
		err = consensus.Bootstrap(id, store, snaps, s, index, term)
	}

	return errors.Join(err, store.Close())
}

// inside returns the location, in the recovery directory dir, of the file that will later be moved to
// path.
func inside(dir, path string) string { return filepath.Join(dir, filepath.Base(path)) }

// Resume moves the files of a committed recovery to their final locations and loads the recovered map.
// It does nothing if there is no such recovery. The candidate's files, such as its raft log and
// snapshots, must not be open.
func (r *Recovery) Resume() error {
	dir := r.Paths.RecoveryDir()
	if atomicfile.Missing(dir) {
		return nil
	}

	for _, to := range []string{r.Paths.SnapshotDir(), r.Paths.RaftDB()} {
		if err := r.replace(to, inside(dir, to)); err != nil {
			return fmt.Errorf("complete recovery: %w", err)
		}
	}

	for _, p := range []string{dir, r.Paths.MasterdDir()} {
		if err := atomicfile.SyncDir(p); err != nil {
			return fmt.Errorf("complete recovery: %w", err)
		}
	}

	return r.load(filepath.Join(dir, recoveredMap))
}

// replace deletes the file or directory at the first path, and moves the one at the second path into
// its place.
func (r *Recovery) replace(old, next string) error {
	if atomicfile.Missing(next) {
		return nil // an earlier, interrupted attempt has already moved the file
	}
	if err := r.Crash("exchange " + filepath.Base(old)); err != nil {
		return err
	}
	if err := os.RemoveAll(old); err != nil {
		return err
	}
	return os.Rename(next, old)
}

// load reads the map of a committed recovery from path, if the file exists, and stores it in r.pending.
func (r *Recovery) load(path string) error {
	text, err := readIfThere(path)
	if err != nil {
		return err
	}

	var p recovered
	if text != nil {
		if err := json.Unmarshal(text, &p.delivery); err != nil {
			return fmt.Errorf("read recovered map: %w", err)
		}
	}
	if len(p.delivery.Maps) == 0 {
		return nil
	}

	m, err := candmap.DecodeMap(p.delivery.Maps[0].Payload)
	if err != nil {
		return fmt.Errorf("read recovered map: %w", err)
	}

	p.at = m.At()
	r.pending.Store(&p)
	return nil
}

// readIfThere reads the file at path. It returns nil and no error if the file does not exist.
func readIfThere(path string) ([]byte, error) {
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return b, err
}
