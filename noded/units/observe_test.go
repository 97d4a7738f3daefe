package units

import (
	"os"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"rolekey/internal/atomicfile"
	"rolekey/noded/system/systemtest"
	"rolekey/rpc"
)

var fails = outcome{listed: true, state: active}

func TestRunningReloadIsPending(t *testing.T) {
	runNode(t, systemtest.Unit{ReloadTime: time.Minute}, []Grant{reloading}, func(n *node) {
		release, err := n.Hold(app)
		if err != nil {
			t.Fatal(err)
		}
		n.checkOutcome("while files are written", outcome{listed: true, pending: true, state: active})
		release(true)
		passTime(59 * time.Second)
		n.checkOutcome("while it reloads", outcome{listed: true, pending: true, state: active, reloads: 1})
		passTime(time.Second)
		n.checkOutcome("afterwards", outcome{state: active, reloads: 1})
	})
}

func TestStartConfirms(t *testing.T) {
	runNode(t, systemtest.Unit{CannotReload: true, StartTime: time.Second}, []Grant{reloading}, func(n *node) {
		for name, startUnit := range map[string]func(){
			"by root":             func() { n.systemd.Start(app) },
			"while noded is down": func() { n.killDaemon(); n.systemd.Start(app); n.startDaemon() },
			"by a reboot":         func() { n.killDaemon(); n.systemd.Reboot(); n.startDaemon() },
		} {
			n.systemd.Start(app) // is under way during the change
			need(t, n.Reloader, app)
			n.step.Add(int64(-time.Hour))
			passTime(time.Hour)
			n.killDaemon()
			n.startDaemon()
			n.checkOutcome("before a start "+name, fails)
			startUnit()
			if passTime(recheckInterval); len(n.State()) > 0 {
				t.Errorf("without a report, a start %s is not noticed", name)
			}
		}
	})
}

func TestDeathAfterReload(t *testing.T) {
	for _, kills := range []bool{false, true} {
		runNode(t, systemtest.Unit{DiesOnReload: true}, []Grant{reloading}, func(n *node) {
			need(t, n.Reloader, app)
			n.checkOutcome("the report does not wait", outcome{state: active, reloads: 1})
			if kills {
				n.killDaemon()
				n.startDaemon()
			}
			passTime(time.Hour)
			dead := outcome{died: true, state: stopped, reloads: 1}
			n.checkOutcome("later", dead)
			need(t, n.Reloader, app)
			n.killDaemon()
			n.systemd.Reboot()
			n.startDaemon()
			n.checkOutcome("after a change and a reboot", dead)
			n.systemd.Start(app)
			n.checkOutcome("started by root", outcome{state: active, reloads: 1})
		})
	}
}

// TestDeadUnitIsCounted: the count follows although nobody asks for a report.
func TestDeadUnitIsCounted(t *testing.T) {
	runNode(t, systemtest.Unit{DiesOnReload: true}, []Grant{reloading}, func(n *node) {
		need(t, n.Reloader, app)
		if passTime(time.Minute); n.CountBehind() != 1 {
			t.Errorf("%d units count after the death", n.CountBehind())
		}
		n.systemd.Start(app)
		if passTime(time.Minute); n.CountBehind() != 0 {
			t.Errorf("%d units count after the start", n.CountBehind())
		}
	})
}

func TestLaterEndIsNoDeath(t *testing.T) {
	for _, c := range []struct {
		after time.Duration
		end   func(*systemtest.Systemd, string)
		died  bool
	}{
		{2 * time.Second, (*systemtest.Systemd).Stop, true},
		{4 * time.Second, (*systemtest.Systemd).Stop, false},
		{8 * time.Second, (*systemtest.Systemd).Crash, true},
		{10 * time.Second, (*systemtest.Systemd).Crash, false},
	} {
		runNode(t, systemtest.Unit{}, []Grant{reloading}, func(n *node) {
			need(t, n.Reloader, app)
			passTime(c.after)
			c.end(&n.systemd, app)
			passTime(time.Hour)
			n.checkOutcome(c.after.String(), outcome{died: c.died, state: stopped, reloads: 1})
		})
	}
}

// TestUnitIsNamedLater: a service may have missed changes while its grant named no unit.
func TestUnitIsNamedLater(t *testing.T) {
	for _, c := range []struct {
		grant  Grant
		starts bool
		want   outcome
	}{
		{restarting, false, waits},
		{restarting, true, outcome{state: active}},
		{reloading, false, outcome{state: active, reloads: 1}},
		{reloading, true, outcome{state: active}},
	} {
		runNode(t, systemtest.Unit{}, []Grant{{Name: c.grant.Name}}, func(n *node) {
			if n.makeChange(Change{Grant: c.grant.Name, Content: true}); c.starts {
				n.systemd.Start(app)
			}
			n.TrackGrants(addFiles(c.grant))
			n.checkOutcome(c.grant.Name, c.want)
		})
	}
}

func TestReportAsksOnce(t *testing.T) {
	runNode(t, systemtest.Unit{CannotReload: true}, []Grant{{Name: "plain"}}, func(n *node) {
		if _, services := n.ReportUnits("--all"); len(services)+n.systemd.CountShows() > 0 {
			t.Errorf("without units: %v", services)
		}
		n.TrackGrants(restarting, reloading, Grant{Name: "b", Unit: "b.service"})
		want := []rpc.ServiceReport{{Unit: app, State: active, CannotReload: true}, {Unit: "b.service", State: rpc.ServiceAbsent}, {Unit: "c.service", State: rpc.ServiceAbsent}}
		if _, got := n.ReportUnits("c.service", app); !reflect.DeepEqual(got, want) || n.systemd.CountShows() != 1 {
			t.Errorf("%+v by %d commands", got, n.systemd.CountShows())
		}
	})
}

func TestSilentSystemd(t *testing.T) {
	runNode(t, systemtest.Unit{}, []Grant{restarting}, func(n *node) {
		n.setAnswer(granted)
		n.systemd.SetSilent(true)
		n.changeContent()
		n.checkOutcome("silent", outcome{listed: true, restart: true, state: rpc.ServiceUnknown})
		n.systemd.SetSilent(false)
		passTime(time.Minute)
		n.checkOutcome("it answers again", outcome{state: active, restarts: 1})
	})
}

// TestRollback: release 0.2.0 reads and writes units.json alone, and refuses unknown members.
func TestRollback(t *testing.T) {
	runNode(t, systemtest.Unit{CannotReload: true}, []Grant{reloading}, func(n *node) {
		need(t, n.Reloader, app)
		n.killDaemon()
		var released []struct {
			Unit  string    `json:"unit"`
			Since time.Time `json:"since"`
		}
		if _, err := atomicfile.ReadJSON(filepath.Join(n.dir, "units.json"), &released); err != nil || len(released) != 1 || released[0].Unit != app {
			t.Errorf("0.2.0 reads %v, %v", released, err)
		}
		n.systemd.Start(app) // and then 0.2.0 changes the files
		n.systemd.SetSilent(true)
		n.startDaemon()
		n.DistrustRecords()
		n.systemd.SetSilent(false)
		passTime(time.Minute)
		n.checkOutcome("0.2.0 has changed the files", fails)
		n.killDaemon()
		if err := os.WriteFile(filepath.Join(n.dir, "units.json"), []byte("[]"), 0o600); err != nil {
			t.Fatal(err)
		}
		n.startDaemon()
		n.checkOutcome("0.2.0 has reloaded it", outcome{state: active})
	})
}

// TestRecordsAheadOfClock: no reload could ever begin after such a change.
func TestRecordsAheadOfClock(t *testing.T) {
	runNode(t, systemtest.Unit{}, []Grant{reloading}, func(n *node) {
		n.killDaemon()
		for name, text := range map[string]string{
			"units.json":        `[{"unit":"app.service"}]`,
			"units-loaded.json": `{"boot":"boot0","grants":{"web":{"unit":"app.service"}},"units":{"app.service":{"backlog":[{"kind":"reload","at":9000000000000000}]}}}`,
		} {
			if err := os.WriteFile(filepath.Join(n.dir, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		n.systemd.Install(app, systemtest.Unit{ReloadTime: time.Second})
		n.startDaemon()
		passTime(time.Minute)
		n.checkOutcome("after a minute", outcome{state: active, reloads: 1})
	})
}
