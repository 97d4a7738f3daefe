package masterd

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/masterd/consensus"
	"rolekey/seal"
)

func TestSnapshotMustCoverWhatTheLogDropped(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	at := paths.Layout{Root: t.TempDir()}
	must(os.MkdirAll(at.MasterdDir(), 0o700))
	ring, err := seal.Create(at.Keyring(), seal.Context{Cluster: cluster.NewUUID(), Node: cluster.NewUUID(), Incarnation: 1})
	must(err)
	m := &candidate{d: &Daemon{cfg: Config{Paths: at}}}
	m.store, err = consensus.OpenStore(consensus.StoreConfig{Path: at.RaftDB(), Sealer: ring})
	must(err)
	defer m.store.Close()
	m.logFile, err = os.Stat(at.RaftDB())
	must(err)
	m.snaps, err = consensus.OpenSnapshots(consensus.SnapshotsConfig{Dir: at.SnapshotDir(), Keyring: ring})
	must(err)
	must(m.store.StoreLog(&raft.Log{Index: 10, Term: 1}))

	for _, index := range []uint64{8, 9} {
		if m.checkSnapshots() == nil {
			t.Errorf("before snapshot %d: got no error, want one", index)
		}
		sink, err := m.snaps.Create(raft.SnapshotVersionMax, index, 1, raft.Configuration{}, 1, nil)
		must(err)
		_, err = sink.Write(make([]byte, 4096))
		must(err)
		must(sink.Close())
	}
	must(m.checkSnapshots())

	newest, err := filepath.Glob(filepath.Join(at.SnapshotDir(), "1-9-*"))
	must(err)
	content, err := os.ReadFile(newest[0])
	must(err)
	content[2000]++
	must(os.WriteFile(newest[0], content, 0o600))
	if m.checkSnapshots() == nil {
		t.Error("damaged snapshot: got no error, want one")
	}
}
