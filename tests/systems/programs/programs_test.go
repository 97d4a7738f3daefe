package programs

import (
	"context"
	"strings"
	"testing"

	"rolekey/tests/harness/agreement"
	"rolekey/tests/harness/suite"
)

// TestPrograms: all programs of the table run at once, and live through each kind of change. The
// parts build on each other.
func TestPrograms(t *testing.T) {
	suite.Require(t, suite.Systems)
	w := startWorld(t, system, clients)
	for _, part := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"recipes", w.followRecipes},
		{"renewal", w.renewGrants},
		{"revocation", w.revokeClient},
		{"rotation by steps", w.rotateBySteps},
		{"demotion", w.demoteCandidate},
		{"unit that cannot reload", w.removeDropIn},
		{"unit that dies of its reload", w.reloadExporter},
	} {
		if !t.Run(part.name, part.run) {
			return
		}
	}
}

func (w *world) followRecipes(t *testing.T) {
	var text strings.Builder
	text.WriteString(clientGrant)
	for _, p := range w.programs {
		text.WriteString(p.grant)
		_, selector := p.readSetting("to")
		for _, m := range w.listHosts(p) {
			w.master.Must(t, "gnt-node add-tags "+m.Name+".example.com "+strings.TrimPrefix(selector, "tag:"))
		}
		runSteps(t, p, "node1", w.master)
	}
	w.master.Must(t, "gnt-node add-tags node3.example.com app")
	// Redis and MariaDB have no drop-in yet.
	wantWords(t, w.applyGrants(t, 3, text.String()), "redis-server.service", "mariadb.service")
	for _, p := range w.programs {
		for _, m := range w.listHosts(p) {
			for _, f := range p.files {
				writeFile(t, m, f)
			}
			runSteps(t, p, "node2", m)
		}
		runSteps(t, p, "node3", w.client)
	}
	w.awaitServers(t)
	w.master.MustWhenIdle(t, "gnt-cluster grants status && gnt-cluster verify")
}

// renewGrants replaces all certificates by changing their lifetime, and munge's key.
func (w *world) renewGrants(t *testing.T) {
	before := map[string]string{}
	read := func(p program) string {
		return w.server.Must(t, "cd "+p.findFolder()+" && cat $(ls cert.pem secret) | sha256sum")
	}
	for _, p := range w.programs {
		before[p.name] = read(p)
	}
	w.applyGrants(t, 0, strings.ReplaceAll(w.grants, "\ncertificate =", "\nlifetime = \"20d\"\ncertificate ="))
	runSteps(t, w.findProgram("munge"), "node1", w.master)
	w.awaitServers(t)
	for _, p := range w.programs {
		if read(p) == before[p.name] {
			t.Fatalf("the files of %s are the same", p.name)
		}
		compareCell(t, p.name+" follows a renewal", p.renewal, func(ctx context.Context) error { return w.checkRenewed(ctx, p) })
	}
}

// revokeClient takes its grants from the client, and tries a copy of its certificate. What does not
// refuse it is restarted by hand, and asked again.
func (w *world) revokeClient(t *testing.T) {
	revoked, starts := w.copyClient(t, "revoked"), w.listStarts(t)
	w.wantExit(t, 0, "gnt-node remove-tags node3.example.com app munge")
	w.wantExit(t, 0, "gnt-node add-tags node3.example.com app")
	w.awaitServers(t)
	if after := w.listStarts(t); after != starts {
		t.Errorf("a revocation has restarted a unit:\n%s\nbecame\n%s", starts, after)
	}
	wantWords(t, w.wantExit(t, 0, "gnt-cluster verify"), w.findProgram("Java").findUnit())
	for _, p := range w.programs {
		compareCell(t, p.name+" follows a revocation", p.revocation, w.askRefused(t, p, revoked))
		if p.revocation == yes {
			continue
		}
		w.server.Must(t, "systemctl restart "+p.findUnit())
		w.awaitAccepted(t, p, current)
		if refuses := w.askRefused(t, p, revoked)(t.Context()) == nil; refuses != (p.revocation == afterRestart) {
			t.Errorf("%s refuses a revoked client after a restart: %t, but the table says %q", p.name, refuses, p.revocation)
		}
	}
	w.wantExit(t, 0, "gnt-node add-tags node3.example.com munge")
	w.awaitServers(t)
}

// listStarts identifies the running servers. libvirtd is left out: it ends when it is idle.
func (w *world) listStarts(t *testing.T) string {
	command := "systemctl show -p Id,InvocationID"
	for _, p := range w.programs {
		if p.name != "libvirt" {
			command += " " + p.findUnit()
		}
	}
	return w.server.Must(t, command)
}

// reloadExporter: node_exporter dies of Debian's reload, and every command says so.
func (w *world) reloadExporter(t *testing.T) {
	unit, good := w.findProgram("node_exporter").findUnit(), w.grants
	bad := replaceOnce(t, good, `restart = "`+unit+`"`, `reload = "`+unit+`"`+"\npkcs12 = true")
	wantWords(t, w.applyGrants(t, 3, bad), unit)
	w.server.Must(t, "! systemctl is-active "+unit)
	wantWords(t, w.wantExit(t, 1, "gnt-cluster grants status"), "problem", unit)
	w.master.WantAgreement(t, agreement.Failure{Code: "service-problem", Text: unit})
	wantWords(t, w.wantExit(t, 1, "gnt-cluster verify"), "ERROR", unit)

	w.server.Must(t, "systemctl start "+unit)
	w.applyGrants(t, 0, good)
	w.awaitServers(t)
	w.master.MustWhenIdle(t, "gnt-cluster grants status && gnt-cluster verify")
}
