package upgrade

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"rolekey/internal/paths"
	"rolekey/internal/report/audit"
	"rolekey/internal/report/auditsearch"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
	"rolekey/noded/identity"
	"rolekey/noded/keylogins"
)

// checkHistory checks what addHistory has left in the archive.
func (f *frozen) checkHistory() {
	f.t.Helper()
	f.checkDormantCA(f.backup.State)
	f.checkUse(f.backup.State)
	f.checkKeyLogins()
	f.checkAuditLogs(frozenMaster, "masterd", "noded")
	f.checkAuditLogs(frozenRegular, "noded")
}

// checkRecovery checks that raft's newest snapshot is one that it took after the recovery, and that this
// snapshot has the records of the recovery and of addHistory.
func (f *frozen) checkRecovery() {
	f.t.Helper()
	s := f.snapshot
	if f.snapshotIndex < snapshotEntries || f.snapshotIndex >= f.backup.Header.Index {
		f.t.Errorf("the snapshot is at entry %d, want one from %d on, and before the backup's entry %d", f.snapshotIndex, snapshotEntries, f.backup.Header.Index)
	}
	if r := s.Recovered; r == nil || r.Epoch != 2 || len(r.Unheard) != 2 || len(r.Restored) == 0 {
		f.t.Errorf("the snapshot has the recovery %+v, want that of epoch 2, with restored access and two nodes that have not answered", r)
	}
	f.checkDormantCA(s)
	f.checkUse(s)
}

func (f *frozen) checkDormantCA(s *state.State) {
	f.t.Helper()
	if dormant := s.Grants.Dormant; len(dormant) != 1 || dormant[0].Name != dormantCA {
		f.t.Errorf("the state has %d dormant CAs, want only %q", len(dormant), dormantCA)
	}
}

// checkUse compares the uses of revoked keys in s with the entry that the release has listed.
func (f *frozen) checkUse(s *state.State) {
	f.t.Helper()
	var list struct{ Remaining []remaining.Entry }
	f.check(json.Unmarshal(f.read(frozenReports, "gnt-cluster remaining"), &list))

	var reported, stored []string
	for _, e := range list.Remaining {
		if e.Reason == remaining.UsedAfterRevocation {
			reported = append(reported, fmt.Sprint(e.ID, e.Node, e.Holder.Name, e.Keys, *e.Logins))
		}
	}
	for _, node := range s.Revocations.Uses {
		for _, use := range node.Uses {
			stored = append(stored, fmt.Sprint(use.ID, node.Name, use.Holder.Name, use.Keys, use.Logins))
		}
	}

	if len(stored) != 1 || !strings.Contains(stored[0], keyUser) || !slices.Equal(stored, reported) {
		f.t.Errorf("the state has the uses %q, and the release has listed %q; want one of %s's key", stored, reported, keyUser)
	}
}

// checkKeyLogins checks that the logins which node4 had kept for the master survive a reboot into this release.
func (f *frozen) checkKeyLogins() {
	f.t.Helper()
	var stored struct{ Logins []json.RawMessage }
	f.check(json.Unmarshal(f.read(frozenRegular, keyLoginsFile), &stored))

	absent := f.t.TempDir() // the release has none of the queue's other files
	queue := keylogins.Open(keylogins.Config{
		File:         filepath.Join(absent, "queue"),
		KeptFile:     filepath.Join(absent, "kept"),
		RollbackFile: filepath.Join(f.dir, frozenRegular, keyLoginsFile),
		Boot:         "a later boot",
		Log:          zap.NewNop(),
		Now:          func() time.Duration { return time.Hour },
		Origin:       func() time.Time { return time.Time{} },
	}, 0)
	got, gotErr := json.Marshal(queue.ListAfter(remaining.Position{}).Logins)
	want, wantErr := json.Marshal(stored.Logins)
	f.check(gotErr)
	f.check(wantErr)

	if len(stored.Logins) == 0 {
		f.t.Errorf("%s has no login", keyLoginsFile)
	}
	f.compareBytes("the queue of logins", got, want)
}

// checkAuditLogs searches the audit logs of a frozen node. The search must find each line of the given
// daemons' logs, and each event that the release has found there.
func (f *frozen) checkAuditLogs(node string, daemons ...string) {
	f.t.Helper()
	at := paths.Layout{Root: filepath.Join(f.dir, node)}
	logs := []auditsearch.Log{{Daemon: "noded", Path: at.NodedAudit()}, {Daemon: "masterd", Path: at.MasterdAudit()}}
	created := f.backup.Header.Created
	query := auditsearch.Query{Since: created.Add(-time.Hour), Until: created.Add(time.Hour), Limit: auditsearch.MaxLimit}
	result, err := auditsearch.Search(f.t.Context(), logs, query)
	f.check(err)

	found, counts := map[string]bool{}, map[string]int{}
	for _, event := range result.Events {
		var line audit.Line
		f.check(json.Unmarshal(event, &line))
		found[identifyEvent(line)] = true
		counts[line.Daemon]++
	}
	for _, daemon := range daemons {
		lines := strings.Count(string(f.read(node, formatAuditFile(daemon))), "\n")
		if lines == 0 || counts[daemon] != lines {
			f.t.Errorf("the search finds %d of the %d lines in the log of %s on the %s node", counts[daemon], lines, daemon, node)
		}
	}

	id, err := identity.Read(at.NodeDir())
	f.check(err)
	var report struct{ Events []audit.Line }
	f.check(json.Unmarshal(f.read(frozenReports, "gnt-cluster audit"), &report))
	reported := slices.DeleteFunc(report.Events, func(line audit.Line) bool { return line.Node != string(id.Name) })
	if len(reported) == 0 {
		f.t.Errorf("the release has reported no event of %s", id.Name)
	}
	for _, line := range reported {
		if !found[identifyEvent(line)] {
			f.t.Errorf("the search on the %s node lacks the event %+v", node, line)
		}
	}
}

func formatAuditFile(daemon string) string { return "var/log/rolekey/" + daemon + "-audit.log" }

func identifyEvent(l audit.Line) string {
	return fmt.Sprintln(l.Time, l.Daemon, l.Act, l.Outcome, l.Actor, l.Person, l.Op, l.RequestID)
}
