package services

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/report/audit"
	"rolekey/internal/task"
	"rolekey/noded/system/systemtest"
	"rolekey/noded/units"
	"rolekey/rpc"
)

const dbUnit = "db.service"

// host is a node with package units and a simulated systemd, which runs the service of grant db.
type host struct {
	*node
	t       *testing.T
	systemd systemtest.Systemd
	turns   atomic.Bool // the master gives them
	urgent  atomic.Bool // the last request for one was
}

func runHost(t *testing.T, g grants.Grant, test func(*world, *host)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		h := &host{node: newNode(t, w), t: t}
		h.systemd.Install(dbUnit, systemtest.Unit{})
		h.systemd.Stop(dbUnit)
		h.startDaemon()
		defer func() { h.stop() }()
		h.changeWorld(func() { w.values["token"], w.grants = "old", []grants.Grant{g} })
		h.systemd.Start(dbUnit)
		test(w, h)
	})
}

func (h *host) startDaemon() {
	h.stop()
	r, err := units.Open(units.Config{File: filepath.Join(filepath.Dir(h.note), "units.json"), Manager: &h.systemd, AskPermit: h.askTurn})
	if err != nil {
		h.t.Fatal(err)
	}
	h.run(Config{
		Self: self, Files: h.d, Units: r, Tracker: r, Master: h.w, Note: h.note, Want: h.w.wanted, News: new(task.Bell), Now: time.Now,
		Log: zap.NewNop(), Audit: audit.New(audit.Config{Path: h.note + ".audit", Daemon: "noded"}),
	})
	ctx, cancel := context.WithCancel(h.t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = r.Run(ctx) })
	stop := h.stop
	h.stop = func() { stop(); cancel(); running.Wait() }
}

func (h *host) askTurn(_ context.Context, r rpc.RestartTurnRequest) (rpc.RestartTurnReply, error) {
	h.urgent.Store(r.Urgent)
	return rpc.RestartTurnReply{Granted: h.turns.Load()}, nil
}

// changeWorld makes a change, and returns the report of a minute later.
func (h *host) changeWorld(do func()) rpc.GrantsReport {
	h.w.change(do)
	time.Sleep(time.Minute)
	synctest.Wait()
	return h.settled(h.t)
}

func makeRestartGrant() grants.Grant {
	g := certGrant("db")
	g.Reload, g.Restart = "", dbUnit
	return g
}

func (w *world) revokeOther() {
	w.revoked["ca"].Number, w.revoked["ca"].Serials = 2, []grants.Serial{{0x40, 9}}
}

func TestReportFollowsRotation(t *testing.T) {
	runHost(t, makeRestartGrant(), func(w *world, h *host) {
		for n, phase := range []func(){
			func() { w.addRoot("ca") },
			func() { slices.Reverse(w.roots["ca"]) },
			func() { w.roots["ca"] = w.roots["ca"][:1] },
		} {
			h.turns.Store(false)
			r := h.changeWorld(phase)
			var want []cluster.Digest
			for _, root := range w.roots["ca"] {
				want = append(want, cluster.DigestOf(root.Cert.Raw))
			}
			if len(r.Roots) != 1 || r.Roots[0].Grant != "db" || !slices.Equal(r.Roots[0].Trusted, want) || r.Roots[0].Issuer != want[0] {
				t.Errorf("phase %d: roots %+v", n, r.Roots)
			}
			if len(r.Units) != 1 || !r.Units[0].Pending || !r.Units[0].Restart || len(lacking(r)) > 0 {
				t.Errorf("phase %d: units %+v", n, r.Units)
			}
			h.turns.Store(true)
			if r = h.changeWorld(nil); len(r.Units) > 0 || h.systemd.CountRestarts(dbUnit) != n+1 {
				t.Errorf("phase %d: %d restarts, %+v", n, h.systemd.CountRestarts(dbUnit), r.Units)
			}
		}
	})
}

// TestUnitIsListedBeforeFilesChange: no report has roots that an unlisted unit has not loaded.
func TestUnitIsListedBeforeFilesChange(t *testing.T) {
	for _, g := range []grants.Grant{certGrant("db"), makeRestartGrant(), {Name: "db", Trust: "ca", Restart: dbUnit}} {
		runHost(t, g, func(w *world, h *host) {
			steps := 0
			h.d.setStep(func(step string) error {
				if steps++; len(h.cfg.Units.State()) != 1 {
					t.Errorf("the unit is not listed at %q", step)
				}
				return nil
			})
			if r := h.changeWorld(func() { w.addRoot("ca") }); steps == 0 || len(r.Roots[0].Trusted) != 2 || r.Roots[0].Issuer.IsZero() != (g.Trust != "") {
				t.Errorf("%d steps, roots %+v", steps, r.Roots)
			}
		})
	}
}

func TestRevocationRestartsNothing(t *testing.T) {
	runHost(t, makeRestartGrant(), func(w *world, h *host) {
		h.turns.Store(true)
		r := h.changeWorld(w.revokeOther)
		if len(r.Units) > 0 || h.systemd.CountRestarts(dbUnit) > 0 || !slices.Equal(r.Services[0].StaleCRL, []string{"db"}) {
			t.Errorf("report %+v", r)
		}
	})
}

func TestUpgradeTouchesNoUnit(t *testing.T) {
	for _, g := range []grants.Grant{certGrant("db"), makeRestartGrant()} {
		runHost(t, g, func(_ *world, h *host) {
			h.turns.Store(true)
			h.stop()
			maps.DeleteFunc(h.d.files["db"], func(name string, _ []byte) bool { return slices.Contains(laterFormats, name) })
			h.startDaemon()
			r := h.changeWorld(nil)
			if h.d.file("db", grants.CRLDERFile) == "" || len(r.Units)+len(r.Services[0].StaleCRL)+h.systemd.CountRestarts(dbUnit)+h.systemd.CountReloads(dbUnit) > 0 {
				t.Errorf("report %+v", r)
			}
		})
	}
}

// TestStartDuringRollback: release 0.2.0 may have changed the files after that start.
func TestStartDuringRollback(t *testing.T) {
	for member, listed := range map[string]int{`,"tracked":true`: 0, "": 1} {
		runHost(t, certGrant("db"), func(w *world, h *host) {
			h.systemd.Install(dbUnit, systemtest.Unit{CannotReload: true})
			h.changeWorld(w.revokeOther)
			h.stop()
			h.systemd.Start(dbUnit)
			if err := os.WriteFile(h.note, []byte(strings.Replace(h.savedState, `,"tracked":true`, member, 1)), 0o600); err != nil {
				t.Fatal(err)
			}
			h.startDaemon()
			if r := h.changeWorld(nil); len(r.Units) != listed {
				t.Errorf("with %q: %+v", member, r.Units)
			}
		})
	}
}

func TestSecretRestartsAndLossDoesNot(t *testing.T) {
	runHost(t, grants.Grant{Name: "db", Secret: "token", Restart: dbUnit}, func(w *world, h *host) {
		h.turns.Store(true)
		h.changeWorld(func() { w.values["token"] = "next" })
		h.turns.Store(false)
		h.changeWorld(func() { w.values["token"] = "last" })
		h.changeWorld(func() { w.grants = nil })
		h.turns.Store(true)
		if r := h.changeWorld(nil); len(r.Units)+len(r.Services)+len(r.Roots) > 0 || h.systemd.CountRestarts(dbUnit) != 1 {
			t.Errorf("%d restarts, %+v", h.systemd.CountRestarts(dbUnit), r)
		}
	})
}

func TestLoadedCertificateMakesUrgent(t *testing.T) {
	g := makeRestartGrant()
	g.Certificate.Seconds = 3600
	runHost(t, g, func(_ *world, h *host) {
		if time.Sleep(45 * time.Minute); len(h.Report().Units) != 1 || h.urgent.Load() {
			t.Errorf("after the renewal: %+v", h.Report())
		}
		if time.Sleep(45 * time.Minute); !h.urgent.Load() {
			t.Error("a second renewal hides that the loaded certificate has ended")
		}
	})
}

func TestSettleReportsFurtherUnits(t *testing.T) {
	runHost(t, grants.Grant{Name: "db", Secret: "token"}, func(w *world, h *host) {
		want := w.wanted()
		r := h.AwaitFiles(h.t.Context(), rpc.GrantsSettleRequest{List: want.List, Trust: want.Trust, Units: "--all " + dbUnit})
		if len(r.Services) != 1 || r.Services[0].State != rpc.ServiceActive || h.systemd.CountShows() != 1 {
			t.Errorf("%+v by %d commands", r.Services, h.systemd.CountShows())
		}
	})
}
