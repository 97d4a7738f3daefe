package ganeti

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"rolekey/internal/report/finding"
	"rolekey/masterd/rapi/wire"
	"rolekey/tests/harness/agreement"
)

const (
	firstThree = "node1 node2 node3"
	// finishPass returns after a whole pass of the timer's service. The first call may join one that is running.
	finishPass = "systemctl start rolekey-ganeti.service; systemctl start rolekey-ganeti.service"
)

// runWithTimerFirst has the timer's service copy each "gnt-node modify" of change before Rolekey's hook starts.
func (w *world) runWithTimerFirst(t *testing.T, change func()) {
	t.Helper()
	const hook, done = "/etc/ganeti/hooks/node-modify-post.d/10-site", "/run/timer-first"
	w.master.Write(t, hook, "#!/bin/sh\n"+finishPass+" && touch "+done+"\n", 0o755)
	change()
	w.wantOutput(t, 0, "rm "+hook+" "+done)
}

// wantSilence runs a command of Ganeti, to which Rolekey must add nothing.
func (w *world) wantSilence(t *testing.T, command string) {
	t.Helper()
	if strings.Contains(w.wantOutput(t, 0, command), "rolekey") {
		t.Error("got output of Rolekey's hook, want none")
	}
}

// wantTasks runs a command of Ganeti whose change must be in force, and leaves root these tasks.
func (w *world) wantTasks(t *testing.T, command string, texts ...string) {
	t.Helper()
	if hasFailedHook(w.wantOutput(t, 0, command, texts...)) {
		t.Error("got a change that is not in force, want only tasks")
	}
}

// wantLogins tries root's ssh between all nodes. Only these, given as "node1 node2", may log in.
func (w *world) wantLogins(t *testing.T, allowed string) {
	t.Helper()
	for _, from := range w.nodes {
		want := slices.Contains(strings.Fields(allowed), from.Name)
		for _, to := range w.nodes {
			if to == from {
				continue
			}

			r := Run(t, from, "ssh -o BatchMode=yes "+FullName(to)+" true")
			if (want && r.Code != 0) || (!want && !strings.Contains(r.Stderr, "Permission denied")) {
				t.Errorf("login from %s to %s: got %+v, want accepted: %t", from.Name, to.Name, r, want)
			}
		}
	}
}

// wantStatuses checks both status commands after a pass of the timer, and without a verify. Both must print the texts.
func (w *world) wantStatuses(t *testing.T, clusterCode, ganetiCode int, texts ...string) {
	t.Helper()
	Must(t, w.master, finishPass)
	w.wantOutput(t, clusterCode, "rolekey cluster status --on-master", texts...)
	w.wantOutput(t, ganetiCode, status, texts...)
	if ganetiCode != 0 {
		w.wantFailuresShown(t)
	}
}

// wantFailuresShown checks that the cluster's status, its page and its metric have each finding of
// "rolekey ganeti status" after sync's next report. That command must have failures, and no notices.
func (w *world) wantFailuresShown(t *testing.T) {
	t.Helper()
	Must(t, w.master, "rm -f "+reportStamp+"; "+finishPass)

	var report wire.GanetiReport
	if err := json.Unmarshal([]byte(Run(t, w.master, status+" --json").Stdout), &report); err != nil || len(report.Findings) == 0 {
		t.Fatalf("got %+v, %v; want findings", report, err)
	}

	master := w.findRolekeyMaster(t)
	for _, f := range report.Findings {
		want := agreement.Failure{Code: finding.Code(f.Code), Text: string(f.Node)}
		if !f.Warning && f.Code != wire.GanetiUnchecked {
			want.Severity = finding.Error
		}
		if !f.Warning && (f.Code == wire.GanetiRoleDiffers || f.Code == wire.GanetiDemotionIgnored) {
			want.Code = "" // a demotion that is not copied appears as remaining access
		}
		master.WantAgreement(t, want)
	}
}

// wantAgreement checks that only these candidates can log in, and that both status commands exit with the code.
func (w *world) wantAgreement(t *testing.T, candidates string, code int, texts ...string) {
	t.Helper()
	w.master.AwaitIdle(t)
	w.wantLogins(t, candidates)

	dismissTrustedMachines(t, w.findRolekeyMaster(t))
	w.wantStatuses(t, code, code, texts...)
}
