package programs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"rolekey/masterd/rapi/wire"
	"rolekey/tests/harness/example"
	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/machines"
	"rolekey/tests/harness/scenario"
)

//testsum:alone these tests start real daemons

var system = machines.Debian12.With("curl", "default-jdk-headless", "etcd-client", "etcd-server", "haproxy", "libvirt-clients",
	"libvirt-daemon-system", "mariadb-server", "munge", "nginx-light", "openssl", "postgresql", "prometheus-node-exporter",
	"redis-server", "tomcat10")

// world is the cluster of the page: node2 runs the servers, and node3 their clients.
type world struct {
	machines.Runner
	master, server, client *machines.Machine
	programs               []program
	grants                 string // the description that was applied last
}

// readPrograms returns the programs with what the page says about them.
func readPrograms(t *testing.T, chosen []program) []program {
	page := readPage(t)
	rows, list := page.readTable(t), slices.Clone(chosen)
	if all := len(clients) + len(silentClients); len(rows) != all {
		t.Fatalf("the table has %d programs, and the test %d", len(rows), all)
	}
	for i := range list {
		p := &list[i]
		p.row, p.recipe = rows[p.name], page.readRecipe(t, p.name)
		if p.summary != p.summarize() || p.isSecret() != (p.rotation == noRoot) {
			t.Fatalf("the table says %+v of %s, whose recipe is %s", p.row, p.name, p.summarize())
		}
	}
	return list
}

func startWorld(t *testing.T, system machines.System, chosen []program) *world {
	programs, deb := readPrograms(t, chosen), machines.Deb(t)
	s := system.Start(t, "node1", "node2", "node3")
	w := &world{
		Runner: machines.Runner{Limit: limit},
		master: s.Machines[0], server: s.Machines[1], client: s.Machines[2], programs: programs,
	}
	for _, p := range programs {
		w.master.Must(t, "systemctl stop "+p.findUnit())
		if !p.isSecret() {
			w.client.Must(t, "systemctl stop "+p.findUnit())
		}
	}
	for _, m := range s.Machines {
		m.Install(t, deb)
	}
	scenario.FoundCluster(t, s)
	t.Cleanup(func() { w.showFailure(t) })
	return w
}

// showFailure logs the state of the grants and of the servers.
func (w *world) showFailure(t *testing.T) {
	if !t.Failed() {
		return
	}
	t.Logf("%+v", run(context.Background(), w.master, "gnt-cluster grants status; gnt-cluster verify"))
	for _, p := range w.programs {
		t.Log(run(context.Background(), w.server, "systemctl status --no-pager --full -n 15 "+p.findUnit()).Stdout)
	}
}

// listHosts returns the machines that run a program.
func (w *world) listHosts(p program) []*machines.Machine {
	if p.isSecret() {
		return []*machines.Machine{w.server, w.client}
	}
	return []*machines.Machine{w.server}
}

func (w *world) findProgram(name string) program {
	return w.programs[slices.IndexFunc(w.programs, func(p program) bool { return p.name == name })]
}

// runSteps runs the commands that a recipe shows for one node.
func runSteps(t *testing.T, p program, node string, m *machines.Machine) {
	t.Helper()
	for _, s := range p.steps {
		if s.Where == node {
			m.Must(t, s.Command)
		}
	}
}

func writeFile(t *testing.T, m *machines.Machine, f example.File) {
	t.Helper()
	switch {
	case f.Element != "":
		end := "</" + f.Element + ">"
		m.Must(t, "cat >"+f.Path, strings.Replace(m.Must(t, "cat "+f.Path), end, f.Text+end, 1))
	case f.IsAdded:
		m.Must(t, "test -f "+f.Path+" && cat >>"+f.Path, f.Text)
	default:
		m.Write(t, f.Path, f.Text, 0o644)
	}
}

// wantExit runs a command on the master, and returns all that it printed.
func (w *world) wantExit(t *testing.T, code int, command string, input ...string) string {
	t.Helper()
	out := w.WantExit(t, code, w.master, command+" 2>&1", input...)
	t.Logf("# %s\n%s", command, out)
	return out
}

func (w *world) applyGrants(t *testing.T, code int, text string) string {
	t.Helper()
	w.grants = text
	return w.wantExit(t, code, "gnt-cluster grants apply -", text)
}

func await(t *testing.T, what string, question func(context.Context) error) {
	t.Helper()
	if _, err := kit.Until(t.Context(), limit, question); err != nil {
		t.Fatalf("wait until %s: %v", what, err)
	}
}

// awaitMaster repeats a command on the master until it succeeds.
func (w *world) awaitMaster(t *testing.T, command string) {
	t.Helper()
	await(t, command, func(ctx context.Context) error { return convertResult(run(ctx, w.master, command)) })
}

// awaitServers waits until no reload or restart is due, and every server accepts the client.
func (w *world) awaitServers(t *testing.T) {
	t.Helper()
	await(t, "no reload is due", func(ctx context.Context) error {
		var status wire.GrantsStatus
		r := run(ctx, w.master, "gnt-cluster grants status --json")
		if err := json.Unmarshal([]byte(r.Stdout), &status); err != nil || len(status.Nodes) != 3 {
			return errors.Join(fmt.Errorf("want the status of three nodes:\n%s", r.Stdout), err, convertResult(r))
		}
		for _, n := range status.Nodes {
			if n.Error != "" { // its list of reloads is empty, too
				t.Logf("the reloads of %s are not known: %s", n.Node, n.Error)
			}
			if n.Error != "" || len(n.Reloads) > 0 {
				return fmt.Errorf("%s: error %q, reloads %+v", n.Node, n.Error, n.Reloads)
			}
		}
		return nil
	})
	for _, p := range w.programs {
		w.awaitAccepted(t, p, current)
	}
}

// awaitAccepted waits, because systemd calls some servers active before they listen.
func (w *world) awaitAccepted(t *testing.T, p program, folder string) {
	t.Helper()
	await(t, p.name+" accepts "+folder, func(ctx context.Context) error { return w.tryClient(ctx, p, folder) })
}

// compareCell checks a cell of the table. follows returns nil if the program has followed a change,
// of which Rolekey has told it. Some reload in the background, so a yes may take a moment.
func compareCell(t *testing.T, what string, said answer, follows func(context.Context) error) {
	t.Helper()
	if said == yes {
		await(t, what, follows)
	} else if follows(t.Context()) == nil {
		t.Errorf("%s, but the table says %q", what, said)
	}
}

// askRefused returns the question whether a server refuses the certificate in a folder, and not all.
func (w *world) askRefused(t *testing.T, p program, folder string) func(context.Context) error {
	return func(ctx context.Context) error {
		refusal := w.tryClient(ctx, p, folder)
		if refusal == nil {
			return errors.New("it is accepted")
		}
		t.Logf("%s refuses %s: %.300v", p.name, folder, refusal)
		if err := w.tryClient(ctx, p, current); err != nil && !p.isSecret() {
			t.Errorf("%s refuses the client's valid certificate, too: %v", p.name, err)
		}
		return nil
	}
}

func wantWords(t *testing.T, text string, words ...string) {
	t.Helper()
	for _, word := range words {
		if !strings.Contains(text, word) {
			t.Errorf("%q is missing in:\n%s", word, text)
		}
	}
}

// replaceOnce changes a description.
func replaceOnce(t *testing.T, text, old, with string) string {
	t.Helper()
	if n := strings.Count(text, old); n != 1 {
		check(t, fmt.Errorf("%q occurs %d times in:\n%s", old, n, text))
	}
	return strings.Replace(text, old, with, 1)
}
