package rpc

import (
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
)

// TestWhereToRecover in package masterd has the table of all kinds of disks.

var ownCopy = StateCopyEnd{Map: cluster.Version{Epoch: 1}, Index: 5}

func TestRefusal(t *testing.T) {
	for name, c := range map[string]struct {
		peer StateCopyPeer
		hint string // empty if the recovery is not refused
	}{
		"longer fork":               {StateCopyPeer{End: &StateCopyEnd{Map: ownCopy.Map, Hash: cluster.DigestOf(nil), Index: 9}, HasLog: true}, ""},
		"log without a state":       {StateCopyPeer{End: &StateCopyEnd{}, HasLog: true}, ""},
		"newer, on a full disk":     {StateCopyPeer{End: &StateCopyEnd{Map: ownCopy.Map, Index: 9}, CannotStore: true}, "repairing its disk"},
		"no position":               {StateCopyPeer{HasLog: true}, "has been off since"},
		"no position, on full disk": {StateCopyPeer{HasLog: true, CannotStore: true}, ""},
	} {
		err := StateCopyReport{Own: ownCopy, Peers: []StateCopyPeer{c.peer}}.Refuse()
		if (err != nil) != (c.hint != "") || !strings.Contains(cluster.HintOf(err), c.hint) {
			t.Errorf("%s: got %v with the hint %q, want the hint %q", name, err, cluster.HintOf(err), c.hint)
		}
	}
}

func TestBackupIsNewerByItsLogAndNotByItsTime(t *testing.T) {
	changed := time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)
	for index, want := range map[uint64]bool{4: false, 5: false, 6: true} {
		r := StateCopyReport{Own: ownCopy, Changed: changed, Backup: StateCopyBackup{Time: changed.Add(time.Hour), Map: ownCopy.Map, Index: index}}
		advice := r.AdviseBackup()
		if r.LosesChanges() != want || strings.Contains(advice, "which is newer") != want {
			t.Errorf("backup of entry %d: got %t and %q, want %t", index, r.LosesChanges(), advice, want)
		}
		if !strings.Contains(advice, "disk: 2026-05-01 12:00:00") || !strings.Contains(advice, "here: 2026-05-01 13:00:00") {
			t.Errorf("got %q, want both times", advice)
		}
	}
}
