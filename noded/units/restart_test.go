package units

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/noded/system/systemtest"
)

func TestRestartNeedsTurn(t *testing.T) {
	runNode(t, systemtest.Unit{StartTime: 2 * time.Minute}, []Grant{restarting}, func(n *node) {
		n.changeContent()
		since := n.State()[0].Since
		passTime(10 * time.Second)
		if asked := n.takeRequests(); len(asked) < 15 || asked[0].Unit != app || asked[0].Urgent {
			t.Errorf("requests in 10 s: %v", asked)
		}
		passTime(time.Hour)
		n.changeContent()
		n.checkOutcome("without a turn", waits)
		if s := n.State()[0]; s.Problem != blocked.reply.Reason || !s.Since.Equal(since) || len(n.takeRequests()) > 1000 || n.Tried(n.t.Context()) != nil {
			t.Errorf("after an hour: %+v", s)
		}
		n.setAnswer(granted)
		passTime(time.Minute)
		n.checkOutcome("during a slow start", outcome{listed: true, pending: true, restart: true, state: starting, restarts: 1})
		passTime(2 * time.Minute)
		n.checkOutcome("afterwards", outcome{state: active, restarts: 1})
		shows := n.systemd.CountShows()
		if passTime(24 * time.Hour); n.systemd.CountShows() != shows || len(n.takeRequests()) != 1 {
			t.Error("it asks although nothing is due")
		}
	})
}

func TestG10StoppedUnitStaysStopped(t *testing.T) {
	runNode(t, systemtest.Unit{}, []Grant{restarting, reloading}, func(n *node) {
		n.setAnswer(granted)
		n.systemd.Stop(app)
		n.changeContent()
		need(t, n.Reloader, app)
		passTime(time.Hour)
		n.checkOutcome("stopped", outcome{state: stopped})
		if asked := n.takeRequests(); len(asked) > 0 {
			t.Errorf("it asks for a turn: %v", asked)
		}
	})
}

// TestLateTurn: the master passes the permit on as soon as a report does not list the unit.
func TestLateTurn(t *testing.T) {
	runNode(t, systemtest.Unit{}, []Grant{restarting}, func(n *node) {
		n.setAnswer(answer{reply: granted.reply, delay: 3 * time.Second})
		n.changeContent()
		n.setAnswer(blocked)
		n.systemd.Start(app)
		n.checkOutcome("restarted by root", outcome{state: active})
		n.changeContent()
		passTime(time.Minute)
		n.checkOutcome("after the late answer", waits)
	})
}

func TestChangeDuringStart(t *testing.T) {
	runNode(t, systemtest.Unit{StartTime: 10 * time.Second}, []Grant{restarting}, func(n *node) {
		n.systemd.Start(app)
		n.changeContent()
		passTime(time.Minute)
		n.checkOutcome("root's start was under way", waits)
		n.setAnswer(granted)
		passTime(5 * time.Second)
		n.setAnswer(blocked)
		n.changeContent()
		passTime(time.Minute)
		again := waits
		again.restarts = 1
		n.checkOutcome("the restart was under way", again)
	})
}

func TestDeathAfterRestart(t *testing.T) {
	runNode(t, systemtest.Unit{DiesOnStart: true}, []Grant{restarting}, func(n *node) {
		n.setAnswer(granted)
		n.changeContent()
		n.checkOutcome("while it is still active", outcome{listed: true, pending: true, restart: true, state: active, restarts: 1})
		passTime(time.Hour)
		n.changeContent()
		n.checkOutcome("dead", outcome{died: true, state: stopped, restarts: 1})
	})
}

func TestG7RestartSurvivesKill(t *testing.T) {
	for name, prepare := range map[string]func(*node){
		"while files are written": func(n *node) { n.announceChange(Change{Grant: restarting.Name, Content: true}) },
		"while it waits":          (*node).changeContent,
	} {
		t.Run(name, func(t *testing.T) {
			runNode(t, systemtest.Unit{StartTime: 10 * time.Second}, []Grant{restarting}, func(n *node) {
				prepare(n)
				before := n.State()
				n.killDaemon()
				passTime(time.Minute)
				n.startDaemon()
				if after := n.State(); len(before) != 1 || len(after) != 1 || !after[0].Since.Equal(before[0].Since) {
					t.Errorf("%+v, and then %+v", before, after)
				}
				passTime(time.Hour)
				n.checkOutcome("without a turn", waits)
				n.setAnswer(granted)
				passTime(6 * time.Second)
				n.killDaemon() // during the restart
				n.startDaemon()
				passTime(time.Hour)
				n.checkOutcome("in the end", outcome{state: active, restarts: 1})
			})
		})
	}
}

func TestLostRecords(t *testing.T) {
	runNode(t, systemtest.Unit{}, []Grant{restarting}, func(n *node) {
		n.changeContent()
		n.killDaemon()
		if err := os.WriteFile(n.dir+"/units-loaded.json", []byte("{"), 0o600); err != nil {
			t.Fatal(err)
		}
		n.startDaemon()
		n.TrackGrants(addFiles(restarting))
		n.checkOutcome("with a damaged file", waits)
	})
}

func addFiles(g Grant) Grant {
	g.HasFiles = true
	return g
}

func TestStaleCRL(t *testing.T) {
	runNode(t, systemtest.Unit{}, []Grant{restarting}, func(n *node) {
		listStale := func() []string {
			_, services := n.ReportUnits()
			return services[0].StaleCRL
		}
		n.setAnswer(granted)
		n.makeChange(Change{Grant: restarting.Name, CRL: true})
		n.killDaemon()
		n.startDaemon()
		if passTime(time.Hour); n.systemd.CountShows() > 0 {
			t.Error("it asks systemd although nothing is due")
		}
		n.checkOutcome("after a revocation", outcome{state: active})
		if got := listStale(); !slices.Equal(got, []string{restarting.Name}) {
			t.Errorf("stale: %q", got)
		}
		if n.systemd.Start(app); len(listStale()) > 0 {
			t.Error("stale after a start")
		}
	})
}

// renewCertificate replaces a certificate of 100 hours that ends after some time.
func (n *node) renewCertificate(left time.Duration) {
	end := time.Now().Add(left)
	n.makeChange(Change{Grant: restarting.Name, Content: true, Replaced: Validity{end.Add(-100 * time.Hour), end}})
}

func (n *node) asksUrgently() bool {
	asked := n.takeRequests()
	return asked[len(asked)-1].Urgent
}

func TestUrgent(t *testing.T) {
	runNode(t, systemtest.Unit{}, []Grant{restarting}, func(n *node) {
		n.changeContent()
		n.renewCertificate(11 * time.Hour)
		n.renewCertificate(100 * time.Hour)
		n.renewCertificate(100 * time.Hour)
		n.killDaemon()
		n.startDaemon()
		if passTime(59 * time.Minute); n.asksUrgently() {
			t.Error("urgent too early")
		}
		if passTime(2 * time.Minute); !n.asksUrgently() {
			t.Error("not urgent, although the first certificate is the loaded one")
		}
		n.step.Store(int64(20 * time.Hour))
		passTime(time.Hour)
		n.checkOutcome("expired, and the master says no", waits)
		n.setAnswer(answer{err: cluster.Errorf(cluster.CodeForbidden, "not yours")})
		passTime(time.Hour)
		n.checkOutcome("the master refuses", outcome{listed: true, pending: true, restart: true, state: active})
		n.systemd.Start(app)
		n.renewCertificate(100 * time.Hour)
		if passTime(time.Minute); n.asksUrgently() {
			t.Error("urgent for a certificate that it has unloaded")
		}
	})
}

func TestRestartWithoutMaster(t *testing.T) {
	for _, c := range []struct {
		place      float64
		left, wait time.Duration
	}{{0, 6 * time.Hour, time.Hour}, {1, 6 * time.Hour, 5 * time.Hour}, {0, 0, 30 * time.Second}, {1, 0, time.Minute}} {
		runNode(t, systemtest.Unit{}, []Grant{restarting}, func(n *node) {
			n.place = c.place
			n.setAnswer(noMaster)
			n.renewCertificate(c.left)
			passTime(c.wait - time.Second)
			n.checkOutcome("before its time", outcome{listed: true, pending: true, restart: true, state: active})
			passTime(10*time.Second + steadyTime)
			n.checkOutcome("at its time", outcome{state: active, restarts: 1})
		})
	}
}

func TestNoRestartIntoMissingFiles(t *testing.T) {
	other := Grant{Name: "client", Unit: app, Restart: true}
	runNode(t, systemtest.Unit{}, []Grant{restarting, other}, func(n *node) {
		n.makeChange(Change{Grant: other.Name, Content: true})
		n.renewCertificate(time.Minute)
		n.TrackGrants(addFiles(restarting))
		n.setAnswer(granted)
		passTime(time.Hour)
		n.checkOutcome("one grant is lost", outcome{listed: true, restart: true, state: active})
		if s := n.State(); !strings.Contains(s[0].Problem, "grant client are gone") {
			t.Errorf("state: %+v", s)
		}
		n.systemd.Start(app)
		n.changeContent()
		passTime(time.Minute)
		n.checkOutcome("it has started without them", outcome{state: active, restarts: 1})
		n.setAnswer(answer{reply: granted.reply, delay: time.Second})
		n.changeContent()
		n.TrackGrants()
		if passTime(time.Hour); len(n.State()) > 0 || n.systemd.CountRestarts(app) != 1 {
			t.Errorf("all grants are lost: %+v", n.State())
		}
	})
}

func TestReloadAndRestart(t *testing.T) {
	runNode(t, systemtest.Unit{}, []Grant{restarting, reloading}, func(n *node) {
		n.setAnswer(answer{reply: blocked.reply, delay: 5 * time.Second})
		n.changeContent()
		need(t, n.Reloader, app)
		n.checkOutcome("the reload waits for no turn", outcome{listed: true, pending: true, restart: true, state: active, reloads: 1})
		n.systemd.Install(app, systemtest.Unit{FailsReload: true})
		need(t, n.Reloader, app)
		n.checkOutcome("the reload fails", outcome{listed: true, state: active, reloads: 1})
		n.setAnswer(granted)
		passTime(time.Minute)
		n.checkOutcome("the restart does for both", outcome{state: active, reloads: 1, restarts: 1})
	})
}

func TestPauseRestarts(t *testing.T) {
	runNode(t, systemtest.Unit{}, []Grant{restarting}, func(n *node) {
		n.setAnswer(granted)
		resume := n.PauseRestarts()
		n.changeContent()
		passTime(time.Minute)
		n.changeContent()
		resume()
		passTime(time.Minute)
		n.checkOutcome("after two changes", outcome{state: active, restarts: 1})
	})
}
