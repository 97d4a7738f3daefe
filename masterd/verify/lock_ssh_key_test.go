package verify

import (
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

const readableSSHKey = "Root's SSH key is readable on its disk"

// TestG9VerifyFindsSSHKeysInFiles: release 0.8.0 could leave ssh_key_storage=file under autolock.
func TestG9VerifyFindsSSHKeysInFiles(t *testing.T) {
	f := lockedField(t)
	f.lab.Do(state.KindParamsChange, state.ParamsChange{Params: state.ParamsPatch{SSHKeyStorage: new(cluster.StorageFile)}})
	f.publish()

	ok, lines := f.run()
	if want := len(f.lab.S.Candidates()); ok || len(f.report.Findings) != want {
		t.Fatalf("got %q, want an error for each of %d candidates", lines, want)
	}
	for _, got := range f.report.Findings {
		if !strings.Contains(got.Row.Text, readableSSHKey) || !strings.Contains(got.Row.Remedy, "gnt-cluster modify --autolock=yes") || got.Repair != RepairLock {
			t.Errorf("got %q with the remedy %q and the repair %q", got.Row.Text, got.Row.Remedy, got.Repair)
		}
	}
}

// TestG9VerifyAsksWhereSSHKeysAre: the setting is right, but one candidate has kept its key file.
func TestG9VerifyAsksWhereSSHKeysAre(t *testing.T) {
	f := lockedField(t)
	f.at(2).HeldKeys = []rpc.HeldSSHKey{
		{Key: f.lab.S.Node(statetest.ID(2)).Keys.SSH[0], Storage: cluster.StorageAgent},
		{Key: statetest.SSHKey(9, "that no map lists"), Storage: cluster.StorageFile},
	}
	if ok, lines := f.run(); !ok || len(lines) > 0 {
		t.Errorf("got %q, want no finding while the valid key is in memory", lines)
	}

	f.at(2).HeldKeys[0].Storage = cluster.StorageFile
	f.wantOne("node2.lab.test:"+readableSSHKey, "gnt-cluster renew-crypto --new-ssh-keys", RepairNone)
}
