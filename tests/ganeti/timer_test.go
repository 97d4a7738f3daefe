package ganeti

import (
	"testing"

	"rolekey/tests/harness/machines"
)

const (
	timerIdle = "! systemctl show -P ActiveState rolekey-ganeti.service | grep activating"
	// runTimer runs the timer's service, in its sandbox. It fails also if the service leaves something open.
	runTimer = "systemctl start rolekey-ganeti.service && systemctl show -P ExecMainStatus rolekey-ganeti.service | grep -x 0"
	// reportStamp is written when a report is stored. Without it, the timer makes a new report.
	reportStamp = "/run/rolekey/ganeti-report"
	// reportClean succeeds on Rolekey's master if the stored report has no finding.
	reportClean = `curl -fsS --unix-socket /run/rolekey/masterd.sock http://masterd/2/ganeti | tee /dev/stderr | grep -E '"findings": ?(\[\]|null)'`
)

// wantTimers checks that the timer's service succeeds on all nodes, and that it reaches all of them for its report.
func (w *world) wantTimers(t *testing.T) {
	t.Helper()
	if Run(t, w.master, "test -e /var/lib/rolekey/ganeti/mode").Code != 0 {
		return
	}
	for _, m := range w.nodes {
		m.Await(t, "systemctl is-active rolekey-ganeti.timer && "+timerIdle)
		if m == w.master {
			wantSuccess(t, m, "rm -f "+reportStamp+" && "+runTimer+" && test -e "+reportStamp)
		} else {
			wantSuccess(t, m, runTimer)
		}
	}
	wantSuccess(t, w.findRolekeyMaster(t), reportClean)
}

// wantSuccess is for the result of a timer.
func wantSuccess(t *testing.T, m *machines.Machine, command string) {
	t.Helper()
	command += " || { journalctl -n 5 -u rolekey-ganeti -u rolekey-verify; exit 1; }"
	Must(t, m, command)
}

// stopTimer leaves Ganeti's changes to the hook until startTimer.
func (w *world) stopTimer(t *testing.T) {
	t.Helper()
	Must(t, w.master, "systemctl stop rolekey-ganeti.timer rolekey-ganeti.path")
	w.master.Await(t, timerIdle)
}

func (w *world) startTimer(t *testing.T) {
	t.Helper()
	Must(t, w.master, "systemctl start rolekey-ganeti.timer rolekey-ganeti.path")
}
