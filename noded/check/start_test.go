package check

import (
	"os"
	"slices"
	"strings"
	"testing"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/internal/report/readiness"
	"rolekey/rpc"
)

// abbreviateCommands returns the second word of each command, such as "backup" or "restart".
func abbreviateCommands(cure remedies) string {
	var words []string
	for _, r := range cure {
		if r.Command != "" {
			words = append(words, strings.Fields(r.Command)[1])
		}
	}
	return strings.Join(words, " ")
}

// makeMap returns a map with the given number of candidates. They have the IDs 1, 2 and so on, and the
// first is the master.
func makeMap(candidates byte) *candmap.Map {
	m := &candmap.Map{Master: cluster.NodeID{1}}
	for i := range candidates {
		m.Candidates = append(m.Candidates, candmap.Candidate{UUID: cluster.NodeID{i + 1}})
	}
	return m
}

func TestLostFolderGetsItsSteps(t *testing.T) {
	folder := []readiness.FileFault{{Kind: readiness.KindFolder}}
	wiped := []readiness.FileFault{{Kind: readiness.KindFolder}, {Kind: readiness.KindWiped}}
	state := []readiness.FileFault{{Kind: readiness.KindState}}

	for name, tc := range map[string]struct {
		node, candidates byte
		report           readiness.StartFiles
		want             string
	}{
		"regular node, masterd":     {4, 3, readiness.StartFiles{Faults: folder}, "restart"},
		"regular node, all":         {4, 3, readiness.StartFiles{Faults: wiped}, "reboot add join"},
		"follower, masterd":         {2, 3, readiness.StartFiles{Faults: folder}, "backup verify restart"},
		"master, all":               {1, 3, readiness.StartFiles{Faults: wiped}, "backup verify master-failover reboot add join"},
		"only candidate, log":       {1, 1, readiness.StartFiles{Faults: state}, "backup verify"},
		"only candidate, snapshots": {1, 1, readiness.StartFiles{Faults: state, NoSnapshot: true}, "backup restore leave restore"},
		"only candidate, masterd":   {1, 1, readiness.StartFiles{Faults: folder}, "backup restore leave restart restore"},
	} {
		var reply rpc.CheckReply
		AddStartFiles(&reply, &tc.report, makeMap(tc.candidates), cluster.NodeID{tc.node}, "node.example.com")
		if len(reply.Report) != 1 || abbreviateCommands(reply.Report[0].Remedies) != tc.want {
			t.Errorf("%s: got %+v, want one finding with the steps %q", name, reply.Report, tc.want)
		}
	}
}

func TestNoRestartIsPrintedAboveTheWarning(t *testing.T) {
	var reply rpc.CheckReply
	r := &result{name: rpc.CheckFiles, reply: &reply}
	r.addFinding(rpc.CheckError, "noded cannot write", runHere("mount -o remount,rw /", restartNoded))

	report := &readiness.StartFiles{Faults: []readiness.FileFault{{Kind: readiness.KindForbidden}}}
	AddStartFiles(&reply, report, makeMap(1), cluster.NodeID{1}, "node.example.com")

	if got := reply.Report[0].Remedies[0].Condition; !strings.HasPrefix(got, "do not restart") || reply.Findings[0].Check != checkStart {
		t.Errorf("the first step is for %q, want the warning against a restart", got)
	}
	for _, got := range []string{reply.Report[1].Remedies[0].Condition, reply.Findings[1].Remedy} {
		if !strings.Contains(got, "only after") {
			t.Errorf("got %q, want the restart to wait", got)
		}
	}
}

func TestMasterdKeepsItsStateOnAMachineInNoCluster(t *testing.T) {
	for hasState, want := range map[bool]string{false: "restart", true: "backup restart"} {
		reply := rpc.CheckReply{OK: true}
		AddLostFolder(&reply, &readiness.StartFiles{Faults: []readiness.FileFault{{Kind: readiness.KindFolder}}, HasState: hasState})
		if reply.OK || len(reply.Report) != 1 || abbreviateCommands(reply.Report[0].Remedies) != want {
			t.Errorf("with state: %t: got %+v, want the steps %q", hasState, reply, want)
		}
	}
}

func TestReadOnlyDirectoryGetsItsOwnCause(t *testing.T) {
	m := Machine{Paths: paths.Layout{Root: resolvePath(t.TempDir())}}
	existing := m.Paths.In("/etc/ssh")
	if err := os.MkdirAll(existing, 0o755); err != nil {
		t.Fatal(err)
	}
	mountRoot := func(own, shared string) mounts {
		return parseMounts("1 1 8:1 / / " + own + " - ext4 /dev/sda1 " + shared + "\n")
	}
	writable, sandbox := mountRoot("rw", "rw"), mountRoot("ro", "rw")

	for name, tc := range map[string]struct {
		dir          string
		own, outside mounts
		want         string
	}{
		"stopped, no option": {existing, writable, writable, "dmesg"},
		"stopped, emergency": {existing, sandbox, mountRoot("rw", "rw,abort,emergency_ro"), "dmesg"},
		"mounts not known":   {existing, nil, nil, "dmesg"},
		"mounted read-only":  {existing, sandbox, mountRoot("ro", "ro"), "mount -o remount,rw"},
		"sandbox":            {existing, sandbox, writable, "mkdir -p"},
		"state was deleted":  {m.Paths.NodeDir(), sandbox, writable, restartNoded + " rolekey-masterd"},
		"logs were deleted":  {m.Paths.LogDir(), sandbox, writable, restartNoded + " rolekey-masterd"},
	} {
		cure := m.adviseOnReadOnly(tc.dir, tc.own, tc.outside)
		addsDropIn := slices.ContainsFunc(strings.Fields(cure.formatLine()), func(word string) bool { return strings.Contains(word, "ReadWritePaths") })
		if !strings.HasPrefix(cure[0].Command, tc.want) || addsDropIn != (name == "sandbox") {
			t.Errorf("%s: got %q, want %q", name, cure.formatLine(), tc.want)
		}
	}
}
