package verify

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/report/finding"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// wantOneCause returns the only cause of the last run, which must be an error.
func (f *field) wantOneCause() finding.Finding {
	f.t.Helper()
	var all finding.List
	for _, row := range f.report.Findings {
		all = append(all, row.Stored)
	}
	if all.LeavesOpen() {
		f.t.Error("gnt-job wait would exit with 3")
	}
	causes := all.GroupByCause()
	if len(causes) != 1 || !slices.Contains(f.lines, "  1 error.") {
		f.t.Fatalf("causes %+v in %q", causes, f.lines)
	}
	f.t.Log("\n" + strings.Join(finding.Reader{}.FormatLines(causes[0]), "\n"))
	return causes[0]
}

func TestOneSettingIsOneCause(t *testing.T) {
	f, people := newField(t), []string{"alice", "bob", "carol"}
	for _, name := range people {
		f.admit(name, func(*state.Admin) {})
	}
	f.publish()
	f.logins = func(_, _ cluster.NodeID) string { return "ssh: unable to authenticate" }
	for i := 1; i <= 6; i++ {
		a := f.at(i)
		a.BlockFaults = refuseLogins(fmt.Sprintf("PermitRootLogin no (sshd_config:%d)", i%2))
		for _, name := range people {
			a.RefusedKeys = append(a.RefusedKeys, rpc.RefusedKey{Key: statetest.SSHKey(1, name), Why: []string{a.BlockFaults[0].Text}})
		}
	}
	for opts, want := range map[string]int{`{"error_codes":true}`: 20, `{"verbose":true}`: 20, `{}`: maxRepeats + 1} {
		f.opts = opts
		if _, rows := f.run(); len(rows) != want {
			t.Errorf("%s: %d rows, want %d", opts, len(rows), want)
		}
		if cause := f.wantOneCause(); len(cause.ListNames(finding.KindNode)) != 5 || !slices.Equal(cause.ListPeople(), people) {
			t.Errorf("%s: subjects %v", opts, cause.Subjects)
		}
	}
}

func TestDeadVoterIsOneCause(t *testing.T) {
	for why, err := range map[string]error{"connection refused": syscall.ECONNREFUSED, "timed out": os.ErrDeadlineExceeded} {
		f, dead := newField(t), statetest.ID(3)
		f.errs[dead] = fmt.Errorf("dial tcp 10.0.0.1:0->10.0.0.3:1811: %w", err)
		f.voting = func(v *roles.View) { v.Reachable = func(id cluster.NodeID) bool { return id != dead } }
		if _, rows := f.run(); len(rows) != 2 || strings.Contains(rows[0], "dial") {
			t.Errorf("rows %q", rows)
		}
		if got := f.wantOneCause().Summarize(); got != "node3.lab.test: noded does not answer ("+why+")" {
			t.Error(got)
		}
	}
}

func TestRunningRotationsShareOneLine(t *testing.T) {
	f := &rotating{granted: newGranted(t)}
	f.asked = []grants.Rotation{{Authority: "a", Since: f.lab.Now}, {Authority: "b", Since: f.lab.Now}}
	c := &check{ask: f, s: f.lab.S, now: f.lab.Now, out: func(line string) { f.lines = append(f.lines, line) }}
	if c.checkRotations(); len(f.lines) != 1 || len(c.notices.GroupByCause()) != 1 {
		t.Errorf("lines %q, notices %+v", f.lines, c.notices)
	}
}

func TestUnknownUnitIsInNoCommandOfTheCluster(t *testing.T) {
	f := newGranted(t)
	if got := (&check{s: f.lab.S}).adviseRestart(f.node(4), "etcd.service"); strings.Contains(got.Command, "etcd") {
		t.Error(got.Command)
	}
}
