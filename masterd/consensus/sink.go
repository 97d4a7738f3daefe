package consensus

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"

	"github.com/hashicorp/raft"

	"rolekey/internal/atomicfile"
	"rolekey/seal"
)

// sink implements raft.SnapshotSink. It writes one snapshot to a temporary file, which Close renames.
type sink struct {
	store  *Snapshots
	meta   raft.SnapshotMeta
	temp   string
	file   *os.File
	stream *seal.StreamWriter
	key    seal.KeyID // the active key when the snapshot was begun
	done   bool
}

// Create implements raft.SnapshotStore.
func (s *Snapshots) Create(version raft.SnapshotVersion, index, term uint64,
	configuration raft.Configuration, configurationIndex uint64, _ raft.Transport,
) (raft.SnapshotSink, error) {
	if version != raft.SnapshotVersionMax {
		return nil, fmt.Errorf("create snapshot: version %d is not supported", version)
	}

	id := snapshotName{term, index, s.nextMillis()}.formatID()
	k := &sink{store: s, temp: atomicfile.TempName(s.buildPath(id)), meta: raft.SnapshotMeta{
		Version:            version,
		ID:                 id,
		Index:              index,
		Term:               term,
		Configuration:      configuration.Clone(),
		ConfigurationIndex: configurationIndex,
	}, key: s.activeKey()}

	if err := k.beginFile(); err != nil {
		return nil, fmt.Errorf("create snapshot %s: %w", id, err)
	}
	return k, nil
}

// nextMillis returns the timestamp for the name of a new snapshot, in Unix milliseconds. The result is
// strictly increasing, even if the clock is set back, because the timestamp decides which of two
// snapshots at the same index is newer.
func (s *Snapshots) nextMillis() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last = max(s.last+1, s.now().UnixMilli())
	return s.last
}

func (k *sink) beginFile() (err error) {
	if k.file, err = os.OpenFile(k.temp, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600); err != nil {
		return err
	}
	if _, err = k.file.WriteString(snapshotMagic); err == nil {
		k.stream, err = k.store.keyring.NewStreamWriter(k.file, purposeSnapshot+k.meta.ID, k.meta.Index)
	}
	if err != nil {
		return errors.Join(err, k.Cancel())
	}
	return nil
}

// ID implements raft.SnapshotSink.
func (k *sink) ID() string { return k.meta.ID }

// Write implements raft.SnapshotSink.
func (k *sink) Write(p []byte) (int, error) {
	n, err := k.stream.Write(p)
	k.meta.Size += int64(n)
	return n, err
}

// Close implements raft.SnapshotSink. It stores the snapshot under its final name, syncs the directory,
// and removes older snapshots. If the first step fails, the new snapshot is discarded. If a later step
// fails, Close returns an error but keeps the new snapshot.
func (k *sink) Close() error {
	if k.done {
		return nil
	}

	if err := k.publishFile(); err != nil {
		return fmt.Errorf("write snapshot %s: %w", k.meta.ID, errors.Join(err, k.Cancel()))
	}
	k.done = true
	defer releaseMemory(k.meta.Size)

	if err := atomicfile.SyncDir(k.store.dir); err != nil {
		return fmt.Errorf("write snapshot %s: %w", k.meta.ID, err)
	}
	if err := k.store.removeOld(); err != nil {
		return fmt.Errorf("remove old snapshots: %w", err)
	}
	return nil
}

// publishFile appends the encrypted metadata to the snapshot file, syncs the file, and renames it to
// its final name.
func (k *sink) publishFile() error {
	if err := k.stream.Close(); err != nil {
		return err
	}

	record := k.store.keyring.Seal(purposeMeta+k.meta.ID, k.meta.Index, encodeMeta(&k.meta))
	if len(record) > maxMeta || len(k.meta.Configuration.Servers) > maxServers {
		return fmt.Errorf("metadata: %w", seal.ErrTooLarge)
	}
	if _, err := k.file.Write(binary.BigEndian.AppendUint32(record, uint32(len(record)))); err != nil {
		return err
	}

	if err := errors.Join(k.file.Sync(), k.file.Close()); err != nil {
		return err
	}
	return k.renameFile()
}

// renameFile gives the snapshot file its final name. It fails if the active encryption key has changed
// while the snapshot was being written. Raft then takes another snapshot.
//
// The check and the rename happen under k.store.mu. Reseal holds that lock while listing the snapshots
// to re-encrypt, and so cannot miss a snapshot that uses an old key.
func (k *sink) renameFile() error {
	k.store.mu.Lock()
	defer k.store.mu.Unlock()
	if k.store.activeKey() != k.key {
		return errKeyChanged
	}
	return os.Rename(k.temp, k.store.buildPath(k.meta.ID))
}

// Cancel implements raft.SnapshotSink. It removes the file. After Close it does nothing.
func (k *sink) Cancel() error {
	if k.done {
		return nil
	}
	k.done = true
	if err := k.file.Close(); err != nil && !errors.Is(err, os.ErrClosed) {
		return errors.Join(fmt.Errorf("cancel snapshot: %w", err), os.Remove(k.temp))
	}
	if err := os.Remove(k.temp); err != nil {
		return fmt.Errorf("cancel snapshot: %w", err)
	}
	return nil
}
