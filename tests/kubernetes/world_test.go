package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"path"
	"strings"
	"testing"
	"time"

	"rolekey/internal/safetext"
	"rolekey/tests/harness/example"
	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/machines"
	"rolekey/tests/harness/waittest"
)

//testsum:alone these tests start real daemons

const (
	workstation = "admin" // the prompt of Alice's machine
	grantsDir   = "/var/lib/rolekey/grants/"
	exitWaiting = 3

	// limit ends a wait that would never end. It is far above what a busy machine needs.
	limit = 8 * time.Minute
)

var members = []string{"node1", "node2", "node3"}

// world is the machines of the guide.
type world struct {
	machines.Runner
	at            map[string]*machines.Machine // by prompt
	hasKubernetes bool
}

// startWorld provides what the guide expects: a cluster, and Alice's workstation.
func startWorld(t *testing.T) *world {
	deb := machines.Deb(t)
	set := machines.Debian13.With("etcd-server", "etcd-client").Start(t, "node1", "node2", "node3", workstation)
	w := &world{
		Runner: machines.Runner{Limit: limit},
		at:     map[string]*machines.Machine{},
	}
	for _, m := range set.Machines {
		w.at[m.Name] = m
		m.Install(t, deb)
	}
	t.Cleanup(func() { w.showServices(t) })
	w.at[workstation].Must(t, "systemctl stop etcd && useradd -m -s /bin/bash alice")
	w.at[workstation].Must(t, "ln -s /usr/sbin/rolekey /usr/bin/gnt-cluster") // where rolekey-client has it
	w.must(t, "node1", "gnt-cluster init cluster.example.com --node-name node1.example.com --no-recovery-key")
	for _, name := range members[1:] {
		w.must(t, name, "noded join -", w.must(t, "node1", "gnt-node add "+name+".example.com"))
	}
	return w
}

// showServices logs what a failure needs beside the journals of Rolekey.
func (w *world) showServices(t *testing.T) {
	if !t.Failed() {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	for _, name := range members {
		r, _ := w.at[name].Run(ctx, "gnt-cluster grants status; for u in etcd kube-apiserver kube-scheduler kube-controller-manager; do journalctl -o short-precise -n 25 -u $u; done | cut -c -400")
		t.Logf("services of %s:\n%s%s", name, r.Stdout, r.Stderr)
	}
}

// run runs a command: as Alice on her workstation, and as root elsewhere.
func (w *world) run(t *testing.T, where, command string, input ...string) lab.Result {
	t.Helper()
	if where == workstation {
		command = "runuser -l alice -c " + safetext.QuoteWordAlways(command)
	}
	return w.RunCommand(t, w.at[where], command, input...)
}

// must runs a command that has to succeed, and returns its standard output.
func (w *world) must(t *testing.T, where, command string, input ...string) string {
	t.Helper()
	r := w.run(t, where, command, input...)
	if r.Code != 0 {
		t.Fatalf("%s# %s\n%s", where, command, formatResult(r))
	}
	return r.Stdout
}

// wantFailure runs a command that has to fail, and to say why.
func (w *world) wantFailure(t *testing.T, where, command, reason string) {
	t.Helper()
	if r := w.run(t, where, command); r.Code == 0 || !strings.Contains(r.Stderr, reason) {
		t.Errorf("%s# %s\nwant a failure with %q, got %s", where, command, reason, formatResult(r))
	}
}

func formatResult(r lab.Result) string {
	return fmt.Sprintf("exit code %d\n%s%s", r.Code, r.Stdout, r.Stderr)
}

// awaitCondition returns when look finds nothing that is missing.
func awaitCondition(t *testing.T, look func() (missing string)) {
	t.Helper()
	waittest.Wait{Limit: limit, Every: 500 * time.Millisecond}.Until(t, "a condition", func() error {
		if missing := look(); missing != "" {
			return errors.New(missing)
		}
		return nil
	})
}

// followSection does all that a section says.
func (w *world) followSection(t *testing.T, title string) {
	t.Helper()
	for _, a := range listActions(t, title) {
		w.followAction(t, a)
	}
}

// followAction writes a file or runs a command. Only a rotation may end with another code than 0.
func (w *world) followAction(t *testing.T, a example.Action) (r lab.Result) {
	t.Helper()
	if a.Path != "" {
		w.must(t, a.Where, "mkdir -p "+path.Dir(a.Path)+" && cat >"+a.Path, a.Text)
		return r
	}
	began := time.Now()
	awaitCondition(t, func() string {
		r = w.run(t, a.Where, a.Command)
		if a.Repeat && (r.Code != 0 || !strings.Contains(r.Stdout, a.Says)) {
			return a.Command + ": " + formatResult(r)
		}
		return ""
	})
	t.Logf("%s# %s    (%.1f s) %s", a.Where, a.Command, time.Since(began).Seconds(), formatResult(r))
	if r.Code != 0 && (r.Code != exitWaiting || !strings.Contains(a.Command, "renew-crypto")) {
		t.FailNow()
	}
	return r
}
