package programs

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"rolekey/tests/harness/agreement"
	"rolekey/tests/harness/machines"
)

// appUnit has systemd's default type, so it is active long before it serves.
const appUnit = "[Service]\nExecStart=/usr/local/bin/app\nRestart=on-failure\n"

// appProgram takes some seconds to start, and then fails if its password is wrong. It records when
// its start began and ended.
const appProgram = `#!/bin/sh -e
cd ` + grantsFolder + `
date +%%s%%N >/run/app.times
password=$(cat password/secret)
sleep %d
[ "$password" != typo ]
date +%%s%%N >>/run/app.times
echo "$password" >/run/app.password
exec openssl s_server -www -accept 4433 -cert app/both.pem
`

const appGrants = `[authority.app]
[grant.password]
to = ["all"]
secret = "password"
restart = "app.service"
[grant.app]
to = ["all"]
certificate = "app"
restart = "app.service"
`

const (
	appListens  = "ss -Htln 'sport = 4433' | grep ."
	setPassword = "gnt-cluster secret set password"
)

func (w *world) listMachines() []*machines.Machine {
	return []*machines.Machine{w.master, w.server, w.client}
}

func (w *world) startApp(t *testing.T, seconds int, text string) {
	t.Helper()
	for _, m := range w.listMachines() {
		m.Write(t, "/etc/systemd/system/app.service", appUnit, 0o644)
		m.Write(t, "/usr/local/bin/app", fmt.Sprintf(appProgram, seconds), 0o755)
	}
	w.wantExit(t, 0, setPassword, "first")
	w.applyGrants(t, 0, text)
	w.removeGrantsAtEnd(t)
	for _, m := range w.listMachines() {
		m.Must(t, "systemctl daemon-reload && systemctl start app")
		runAtEnd(t, m, "systemctl stop app; systemctl reset-failed")
	}
	t.Cleanup(func() { w.showFailure(t) })
	w.awaitPassword(t, "first")
}

// awaitPassword waits until all nodes serve with a password, and Rolekey has confirmed that.
func (w *world) awaitPassword(t *testing.T, password string) {
	t.Helper()
	w.awaitMaster(t, "gnt-cluster grants status")
	for _, m := range w.listMachines() {
		m.Await(t, "grep -x "+password+" /run/app.password && "+appListens)
	}
	w.awaitConfirmed(t, "password")
}

// changePassword checks that no node's restart begins before the previous node serves again.
func (w *world) changePassword(t *testing.T) {
	t.Helper()
	w.wantExit(t, 0, setPassword, "second")
	w.awaitPassword(t, "second")
	type start struct{ began, served int64 } // the machines share the clock
	starts := make([]start, 3)
	for i, m := range w.listMachines() {
		_, err := fmt.Sscan(m.Must(t, "cat /run/app.times"), &starts[i].began, &starts[i].served)
		check(t, err)
	}
	slices.SortFunc(starts, func(a, b start) int { return cmp.Compare(a.began, b.began) })
	if starts[0].served > starts[1].began || starts[1].served > starts[2].began {
		t.Errorf("the starts overlap: %v", starts)
	}
}

func (w *world) restartSlowApp(t *testing.T) {
	w.startApp(t, 8, appGrants)
	w.changePassword(t)
}

func (w *world) restartSlowerApp(t *testing.T) {
	w.startApp(t, 15, appGrants+"check = 'localhost:4433'\n")
	w.changePassword(t)
}

// mistypePassword: the first node never reaches systemd's start limit, and the others keep serving.
func (w *world) mistypePassword(t *testing.T) {
	w.startApp(t, 8, appGrants)
	w.wantExit(t, 0, setPassword, "typo")
	w.awaitMaster(t, "[ $(gnt-cluster grants status -o status | grep -c ^blocked) = 2 ]")
	down := slices.DeleteFunc(w.listMachines(), func(m *machines.Machine) bool { return run(t.Context(), m, appListens).Code == 0 })
	if len(down) != 1 {
		t.Fatalf("the service is down on %d nodes", len(down))
	}
	down[0].Await(t, "[ $(systemctl show -P NRestarts app) -ge 3 ]")
	awaitAge(t, down[0], "app", 3)
	if text := w.wantExit(t, 1, "gnt-cluster grants status"); strings.Count(text, " blocked ") != 2 {
		t.Error("the other nodes are not blocked")
	}
	wantWords(t, w.wantExit(t, 1, "gnt-cluster grants status "+down[0].Name+".example.com"), "problem", "app.service")
	w.master.WantAgreement(t, agreement.Failure{Code: "service-problem", Text: "app.service"})
	wantWords(t, w.wantExit(t, 1, "gnt-cluster verify"), "ERROR", "app.service")
	for _, m := range w.listMachines() {
		if m != down[0] {
			m.Must(t, appListens)
		}
	}
	w.changePassword(t)
}
