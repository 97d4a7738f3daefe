package units

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/internal/grants"
	"rolekey/noded/system/systemtest"
	"rolekey/rpc"
)

func (n *node) reportService() rpc.ServiceReport {
	synctest.Wait()
	_, services := n.ReportUnits()
	return services[0]
}

func (n *node) openFile(name string) {
	if err := os.WriteFile(filepath.Join(n.watched, name), nil, 0o600); err != nil {
		n.t.Fatal(err)
	}
}

func (n *node) reloadCertificate() {
	n.makeChange(Change{Grant: reloading.Name, Content: true, Certificate: true})
	need(n.t, n.Reloader, app)
	synctest.Wait()
}

func (n *node) checkCertificate(when string, confirmed bool, want rpc.UnopenedState) {
	n.t.Helper()
	s := n.reportService()
	if slices.Contains(s.Confirmed[reloading.Name], grants.PartCertificate) != confirmed || append(s.Unopened, rpc.UnopenedPart{})[0].State != want {
		n.t.Errorf("%s: %+v", when, s)
	}
}

// runWatched runs a test with a unit that was seen to read its certificate at its start.
func runWatched(t *testing.T, test func(*node)) {
	runNode(t, systemtest.Unit{}, []Grant{reloading}, func(n *node) {
		n.killDaemon()
		n.watched = n.t.TempDir()
		n.startDaemon()
		n.reloadCertificate()
		n.checkCertificate("with its first files", false, "")
		n.systemd.Start(app)
		n.openFile(grants.CertFile)
		n.openFile(grants.CRLFile)
		passTime(time.Minute)
		n.checkCertificate("after its start", true, "")
		test(n)
	})
}

func TestOpenConfirmsNothing(t *testing.T) {
	for after, want := range map[time.Duration]rpc.UnopenedState{0: rpc.UnopenedUnconfirmed, 18 * time.Second: rpc.UnopenedUnconfirmed, 21 * time.Second: rpc.UnopenedStale} {
		runWatched(t, func(n *node) {
			n.reloadCertificate()
			passTime(after)
			n.openFile(grants.CertFile)
			passTime(3 * time.Second)
			n.checkCertificate(after.String(), false, want)
			n.killDaemon()
			n.startDaemon()
			passTime(time.Minute)
			n.checkCertificate("after a restart of noded", false, want)
			if s := n.reportService(); !slices.Contains(s.Confirmed[reloading.Name], grants.PartRoots) {
				t.Errorf("the roots have not changed: %+v", s)
			}
			n.killDaemon()
			n.systemd.Reboot()
			n.startDaemon()
			n.checkCertificate("after a reboot", true, "")
		})
	}
}

func TestOpenedCRLIsUnconfirmed(t *testing.T) {
	runWatched(t, func(n *node) {
		n.makeChange(Change{Grant: reloading.Name, CRL: true})
		need(t, n.Reloader, app)
		synctest.Wait()
		n.openFile(grants.CRLFile)
		passTime(time.Minute)
		n.checkCertificate("only the list has changed", true, rpc.UnopenedUnconfirmed)
	})
}

func TestReturningGrantNeedsEvidence(t *testing.T) {
	runWatched(t, func(n *node) {
		n.TrackGrants()
		n.killDaemon()
		n.startDaemon()
		n.TrackGrants(reloading)
		n.reloadCertificate()
		passTime(time.Minute)
		n.checkCertificate("it has ignored the reload", false, rpc.UnopenedStale)
	})
}

func TestOnlyRunningProcessConfirms(t *testing.T) {
	for name, fault := range map[string]func(*node){
		"stopped":    func(n *node) { n.systemd.Stop(app) },
		"silent":     func(n *node) { n.systemd.SetSilent(true) },
		"no process": func(n *node) { n.systemd.Install(app, systemtest.Unit{NoProcess: true}) },
		"release 0.4.0 has taken an open for a confirmation": func(n *node) {
			n.killDaemon()
			const stored = `{"boot":"boot0","grants":{"web":{"unit":"app.service","changed":30000000000,"parts":{"certificate":{"at_start":true}}}}}`
			if err := os.WriteFile(filepath.Join(n.dir, "units-loaded.json"), []byte(stored), 0o600); err != nil {
				t.Fatal(err)
			}
			n.startDaemon()
		},
	} {
		runWatched(t, func(n *node) {
			fault(n)
			if n.checkCertificate(name, false, ""); n.reportService().NoProcess != (name == "no process") {
				t.Errorf("%s: %+v", name, n.reportService())
			}
		})
	}
}
