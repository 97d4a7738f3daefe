package verify

import (
	"slices"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/readiness"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

func reportFault(kinds ...readiness.FileKind) *readiness.StartFiles {
	r := &readiness.StartFiles{}
	for _, k := range kinds {
		r.Faults = append(r.Faults, readiness.FileFault{Kind: k, Text: "it is missing"})
	}
	return r
}

// loseFiles makes node i send the given report, and the other signs of the loss that it describes.
func (f *field) loseFiles(i int, report *readiness.StartFiles) {
	isWiped := report.HasFault(readiness.KindWiped)
	if report.HasFault(readiness.KindFolder) {
		f.at(i).MasterKeys = false
	}
	if isWiped {
		f.at(i).PrivateKey, f.at(i).PublicKey = false, nil
	}

	f.telling = func(node cluster.NodeID, facts *rpc.NodeFacts) {
		if node != statetest.ID(i) {
			return
		}
		facts.StartFiles = report
		if isWiped {
			facts.Files = nil
			facts.Unsaved = []string{"read-only file system"}
		}
	}
}

// keepOnlyMaster demotes the other candidates, and sets the size of the candidate pool.
func (f *field) keepOnlyMaster(poolSize int) {
	f.lab.Do(state.KindSetVoters, state.SetVoters{Voters: []cluster.NodeID{statetest.ID(1)}})
	for _, i := range []int{2, 3} {
		f.lab.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(i), Flags: &state.FlagPatch{MasterCandidate: new(false)}})
	}
	f.lab.Do(state.KindParamsChange, state.ParamsChange{Params: state.ParamsPatch{CandidatePoolSize: &poolSize}})
	f.publish()
}

// listErrors verifies, and returns the errors.
func (f *field) listErrors() []*Finding {
	f.run()
	return slices.DeleteFunc(slices.Clone(f.report.Findings), func(found *Finding) bool { return !found.Error() })
}

// abbreviateCommands returns the second word of each command, such as "backup" or "restart".
func abbreviateCommands(remedies []finding.Remedy) string {
	var words []string
	for _, r := range remedies {
		if r.Command != "" {
			words = append(words, strings.Fields(r.Command)[1])
		}
	}
	return strings.Join(words, " ")
}

func TestLostFolderGetsOneFindingWithItsSteps(t *testing.T) {
	folder := reportFault(readiness.KindFolder)
	wiped := reportFault(readiness.KindFolder, readiness.KindWiped)
	snapshots := reportFault(readiness.KindState)
	snapshots.NoSnapshot = true

	for name, tc := range map[string]struct {
		node    int
		isAlone bool
		report  *readiness.StartFiles
		want    string
	}{
		"regular node, masterd":     {4, false, folder, "restart"},
		"regular node, all":         {4, false, wiped, "reboot add join"},
		"follower, masterd":         {2, false, folder, "backup restart verify"},
		"follower, all":             {2, false, wiped, "backup reboot add join"},
		"master, snapshots":         {1, false, snapshots, "backup master-failover verify"},
		"master, masterd":           {1, false, folder, "backup master-failover restart verify"},
		"master, all":               {1, false, wiped, "backup master-failover reboot add join"},
		"only candidate, log":       {1, true, reportFault(readiness.KindState), "backup"},
		"only candidate, snapshots": {1, true, snapshots, "backup restore leave restore"},
		"only candidate, masterd":   {1, true, folder, "backup restore leave restart restore"},
		"only candidate, all":       {1, true, wiped, "backup restore leave reboot restore"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newField(t)
			if tc.isAlone {
				f.keepOnlyMaster(1)
			}
			f.loseFiles(tc.node, tc.report)

			found := f.listErrors()
			if len(found) != 1 {
				t.Fatalf("got %d errors, want 1: %q", len(found), f.lines)
			}
			if got := abbreviateCommands(found[0].Stored.Remedies); got != tc.want || found[0].Repair != RepairNone {
				t.Errorf("got the steps %q and the repair %q, want %q and none", got, found[0].Repair, tc.want)
			}
			if got, want := strings.Contains(found[0].Row.Remedy, "promote another"), tc.want == "backup"; got != want {
				t.Errorf("got %q, want advice to promote: %t", found[0].Row.Remedy, want)
			}
			if got, want := strings.HasPrefix(found[0].Row.Remedy, "do not restart"), tc.node != 4; got != want {
				t.Errorf("got %q, want a warning against a restart: %t", found[0].Row.Remedy, want)
			}
		})
	}
}

func TestMasterWithoutSnapshotPromotesNobody(t *testing.T) {
	f := newField(t)
	f.keepOnlyMaster(3)
	f.loseFiles(1, reportFault(readiness.KindFolder))

	found := f.listErrors()
	if len(found) != 2 {
		t.Fatalf("got %q, want errors about the pool and the directory", f.lines)
	}
	for _, e := range found {
		if got := abbreviateCommands(e.Stored.Remedies); e.Repair != RepairNone || got != "backup restore leave restart restore" {
			t.Errorf("%s: got the repair %q and the steps %q, want only the restore", e.Row.Text, e.Repair, got)
		}
	}
}

func TestRestartComesBeforeThePromotion(t *testing.T) {
	f := newField(t)
	f.keepOnlyMaster(3)
	f.loseFiles(2, reportFault(readiness.KindFolder))

	pool := f.listErrors()[0]
	if got := abbreviateCommands(pool.Stored.Remedies); pool.Repair != RepairPool || !strings.HasPrefix(got, "restart verify") {
		t.Errorf("%s: got the repair %q and the steps %q, want a restart before the repair", pool.Row.Text, pool.Repair, got)
	}
}

func TestNoRestartOfTheLastCopyBeforeABackup(t *testing.T) {
	f := newField(t)
	f.loseFiles(2, reportFault(readiness.KindState))
	f.voting = func(v *roles.View) { v.Reachable = func(id cluster.NodeID) bool { return id != statetest.ID(2) } }

	f.run()
	if len(f.report.Findings) < 2 {
		t.Fatalf("got %q, want the lost state and a silent masterd", f.lines)
	}
	for _, found := range f.report.Findings {
		if found.Node == statetest.ID(2) && !strings.HasPrefix(found.Row.Remedy, "do not restart") {
			t.Errorf("%s: got %q, want a backup first", found.Row.Text, found.Row.Remedy)
		}
	}
}
