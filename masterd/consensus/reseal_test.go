package consensus

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
	"golang.org/x/sys/unix"

	"rolekey/seal"
	"rolekey/tests/harness/suite"
)

// written returns stores with a snapshot, log entries and stable values.
func written(t *testing.T, d *disk) (*Store, *Snapshots) {
	t.Helper()
	store, snaps := d.store(t), d.snapshots(t)
	for i := range uint64(40) {
		storeAll(t, store, []*raft.Log{entry(i+1, 1, string(make([]byte, 20_000)))})
	}
	takeSnapshot(t, snaps, 20, 1, []byte("older"))
	takeSnapshot(t, snaps, 30, 1, []byte("state"))
	if err := errors.Join(store.SetUint64([]byte(keyTerm), 4), store.Set([]byte("LastVoteCand"), []byte("n2"))); err != nil {
		t.Fatal(err)
	}
	return store, snaps
}

// checkWhole opens everything, and returns which keys it needed.
func checkWhole(t *testing.T, store *Store, snaps *Snapshots) map[seal.KeyID]int {
	t.Helper()
	want := Position{Term: 4, FirstIndex: 1, LastIndex: 40, LastTerm: 1, SnapshotIndex: 30, SnapshotTerm: 1}
	if got, err := Probe(store, snaps); err != nil || got != want {
		t.Fatalf("got %+v, %v; want %+v", got, err, want)
	}
	metas, err := snaps.List()
	if err != nil {
		t.Fatal(err)
	}
	if _, content, err := readSnapshot(snaps, metas[0].ID); err != nil || string(content) != "state" {
		t.Fatalf("the newest snapshot holds %q, %v", content, err)
	}
	counts, err := auditKeys(store, snaps)
	if err != nil {
		t.Fatal(err)
	}
	return counts
}

func rotate(t *testing.T, d *disk) seal.KeyID {
	t.Helper()
	id, err := d.keyring.Rotate()
	if err != nil {
		t.Fatal(err)
	}
	return id
}

func TestReseal(t *testing.T) {
	d := newDisk(t)
	store, snaps := written(t, d)
	old := d.keyring.Keys()[0].ID
	key := rotate(t, d)
	if err := Reseal(t.Context(), store, snaps); err != nil {
		t.Fatal(err)
	}
	if got := checkWhole(t, store, snaps); len(got) != 1 || got[key] != 40+2+1 {
		t.Fatalf("sealed with %v, want only %s", got, key)
	}
	// Free pages have no old records either.
	if file, err := os.ReadFile(d.db()); err != nil || bytes.Contains(file, old[:]) {
		t.Errorf("raft.db has %d records of the old key, %v", bytes.Count(file, old[:]), err)
	}
	before := fileNames(t, snaps.dir)
	if err := errors.Join(d.keyring.DropRetiring(), Reseal(t.Context(), store, snaps)); err != nil {
		t.Fatal(err)
	}
	checkWhole(t, store, snaps)
	if after := fileNames(t, snaps.dir); len(before) != 1 || after[0] != before[0] {
		t.Errorf("another call changed the snapshots from %v to %v", before, after)
	}
	empty := newDisk(t)
	rotate(t, empty)
	if err := Reseal(t.Context(), empty.store(t), empty.snapshots(t)); err != nil {
		t.Errorf("nothing to seal: %v", err)
	}
	ended, end := context.WithCancel(t.Context())
	end()
	if err := Reseal(ended, store, snaps); !errors.Is(err, context.Canceled) {
		t.Errorf("canceled: got %v", err)
	}
}

// TestG7ResealFails makes each write to raft.db fail in turn. Afterwards the old and the
// new key together open everything, and the next call finishes.
func TestG7ResealFails(t *testing.T) {
	d := newDisk(t)
	store, snaps := written(t, d)
	left := 0
	fault := func() error {
		if left--; left == 0 {
			return unix.EIO
		}
		return nil
	}
	store.fault = &fault
	for at := 1; ; at++ {
		key := rotate(t, d)
		left = at
		err := Reseal(t.Context(), store, snaps)
		if err != nil && !errors.Is(err, unix.EIO) {
			t.Fatal(err)
		}
		if counts := checkWhole(t, store, snaps); err == nil && len(counts) == 1 {
			if at < 5 {
				t.Errorf("only %d writes failed", at-1)
			}
			return
		}
		if err := errors.Join(Reseal(t.Context(), store, snaps), d.keyring.DropRetiring()); err != nil {
			t.Fatalf("write %d, once more: %v", at, err)
		}
		if counts := checkWhole(t, store, snaps); len(counts) != 1 || counts[key] == 0 {
			t.Fatalf("write %d: sealed with %v", at, counts)
		}
	}
}

func TestG7ResealFullDisk(t *testing.T) {
	d := smallDisk(t, 4<<20)
	store, snaps := written(t, d)
	rotate(t, d)
	ballast := filepath.Join(d.dir, "ballast")
	f, err := os.Create(ballast)
	if err != nil {
		t.Fatal(err)
	}
	for err == nil {
		_, err = f.Write(make([]byte, 4096))
	}
	if err := errors.Join(f.Close(), Reseal(t.Context(), store, snaps)); !errors.Is(err, unix.ENOSPC) {
		t.Fatalf("got %v", err)
	}
	checkWhole(t, store, snaps)
	if err := errors.Join(os.Remove(ballast), Reseal(t.Context(), store, snaps), d.keyring.DropRetiring()); err != nil {
		t.Fatal(err)
	}
	checkWhole(t, store, snaps)
}

// TestG7ResealMissesNothing changes the key while raft is about to store an entry, a value
// and a snapshot. None of them may be under the old key afterwards.
func TestG7ResealMissesNothing(t *testing.T) {
	d := newDisk(t)
	store, snaps := written(t, d)
	var fault func() error
	change := func() error {
		fault = func() error { return nil } // Reseal writes, too
		_, err := d.keyring.Rotate()
		return errors.Join(err, Reseal(t.Context(), store, snaps), d.keyring.DropRetiring())
	}
	store.fault = &fault
	for name, write := range map[string]func() error{
		"entry": func() error { return store.StoreLog(entry(40, 1, "x")) },
		"value": func() error { return store.SetUint64([]byte(keyTerm), 4) },
	} {
		fault = change
		if err := write(); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		checkWhole(t, store, snaps)
	}
	sink := beginSnapshot(t, snaps, 35, 1)
	if err := change(); err != nil {
		t.Fatal(err)
	}
	if err := sink.Close(); !errors.Is(err, errKeyChanged) {
		t.Errorf("a snapshot that was begun with the old key: got %v", err)
	}
	checkWhole(t, store, snaps)
}

func TestResealDamaged(t *testing.T) {
	d := newDisk(t)
	store, snaps := written(t, d)
	names, err := snaps.listNames()
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(snaps.buildPath(names[1].formatID()), []byte("damaged"), 0o600); err != nil {
		t.Fatal(err)
	}
	rotate(t, d)
	if err := Reseal(t.Context(), store, snaps); err != nil {
		t.Errorf("an older snapshot is damaged: %v", err)
	}
	checkWhole(t, store, snaps)
	rotate(t, d)
	if err := os.WriteFile(snaps.buildPath(snapsNewest(t, snaps)), []byte("damaged"), 0o600); err != nil {
		t.Fatal(err)
	}
	err = Reseal(t.Context(), store, snaps)
	checkDamage(t, err, seal.ErrTruncated, "snapshot "+snapsNewest(t, snaps))
}

func snapsNewest(t *testing.T, s *Snapshots) string {
	t.Helper()
	names, err := s.listNames()
	if err != nil || len(names) == 0 {
		t.Fatalf("got %v, %v", names, err)
	}
	return names[0].formatID()
}

// TestG7ResealBesideRaft changes the key again and again while raft commits commands and
// takes snapshots. A restart with only the last key finds all commands.
func TestG7ResealBesideRaft(t *testing.T) {
	suite.Require(t, suite.Slow)
	m := newMember(t, "n1")
	m.start(t)
	servers := raft.Configuration{Servers: []raft.Server{{ID: m.id, Address: raft.ServerAddress(m.id)}}}
	if err := m.raft.BootstrapCluster(servers).Error(); err != nil {
		t.Fatal(err)
	}
	leader(t, []*member{m})
	const rounds, each = 12, 25
	done := make(chan error, 1)
	go func() {
		for range rounds {
			_, err := m.disk.keyring.Rotate()
			err = errors.Join(err, Reseal(t.Context(), m.store, m.snapshots), m.disk.keyring.DropRetiring())
			if err != nil {
				done <- err
				return
			}
		}
		done <- nil
	}()
	for i := range rounds {
		m.apply(t, i*each, (i+1)*each)
		if err := m.raft.Snapshot().Error(); err != nil && !errors.Is(err, raft.ErrNothingNewToSnapshot) {
			t.Log(fmt.Errorf("round %d: %w", i, err)) // the key changed while it was written
		}
	}
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	m.stop(t)
	if keys := m.disk.keyring.Keys(); len(keys) != 1 {
		t.Fatalf("got keys %v", keys)
	}
	m.start(t)
	defer m.stop(t)
	applied, _ := m.fsm.wait(t, rounds*each)
	checkApplied(t, applied, rounds*each)
}
