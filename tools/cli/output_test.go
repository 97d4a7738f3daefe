package cli

import (
	"encoding/json"
	"maps"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"rolekey/cluster"
	"rolekey/masterd/rapi"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
	"rolekey/tools/internal/cli/core"
)

// commandsWith returns the commands of all programs that meet a condition, by their full
// names.
func commandsWith(meets func(*cobra.Command) bool) map[string]Program {
	found := map[string]Program{}
	for _, p := range []Program{Node, Cluster, Job} {
		a := &app{core.App{Now: time.Now}}
		var walk func(*cobra.Command)
		walk = func(c *cobra.Command) {
			if c.Runnable() && !c.HasSubCommands() && meets(c) {
				found[c.CommandPath()] = p
			}
			for _, below := range c.Commands() {
				walk(below)
			}
		}
		walk(p(a))
	}
	return found
}

// texts are commands that print text for other programs, or leave the output to one.
var texts = map[string]string{
	"gnt-cluster file show":      "the file as it is stored",
	"gnt-cluster grants edit":    "an editor",
	"gnt-cluster ssh":            "ssh",
	"gnt-cluster ssh-config":     "a configuration for ssh",
	"gnt-cluster unlock":         "a lock key for gpg or age; else the exit code says all",
	"gnt-cluster unlock-key new": "a key for age",
}

// TestDataComesAsJSON: a command without --json prints nothing to standard output, or text
// that another program reads.
func TestDataComesAsJSON(t *testing.T) {
	left := commandsWith(func(c *cobra.Command) bool { return c.Flags().Lookup("json") == nil })
	for name := range texts {
		if left[name] == nil {
			t.Errorf("%s has --json, or does not exist: remove it from the list", name)
		}
		delete(left, name)
	}
	m := rapiMaster(t, 1)
	m.serveNoded(rpc.LocalStatusReply{State: "member"})
	m.submitted()
	m.want(Node, "add", "node9.lab.test")
	var tokens []struct{ ID string }
	m.wantJSON(&tokens, Node, "tokens", "list", "--json")
	m.want(Cluster, "rapi-user", "add", "amy", "--password-file", m.file("pw", "a good password\n"))
	for _, silent := range []struct{ command, args string }{
		{"gnt-node tokens revoke", tokens[0].ID},
		{"gnt-cluster rapi-user passwd", "amy --permission read"},
		{"gnt-cluster rapi-user import", m.file("users", "zoe {cleartext}secretpassword write\n")},
		{"gnt-cluster rapi-user remove", "amy"},
		{"gnt-cluster admin check", m.file("team.toml", "[admin.amy]")},
		{"gnt-cluster master-ping", ""},
		{"gnt-job cancel", "1"},
		{"gnt-job wait", "1"},
		{"gnt-cluster destroy", "--yes-do-it"},
	} {
		if left[silent.command] == nil {
			t.Errorf("%s has --json, or does not exist: remove it from the list", silent.command)
			continue
		}
		args := append(strings.Fields(silent.command)[1:], strings.Fields(silent.args)...)
		r := m.run(left[silent.command], args...)
		if r.out != "" || r.code != ExitOK && silent.command != "gnt-job wait" { // that job was canceled
			t.Errorf("%s has no --json; exit code %d, output %q, %s", silent.command, r.code, r.out, r.err)
		}
		delete(left, silent.command)
	}
	for name := range maps.Keys(left) {
		t.Errorf("%s has no --json: add it, or name the command here", name)
	}
}

// TestTablesLookAlike: each has one line of titles without blanks, the same options, and
// the same rows as JSON.
func TestTablesLookAlike(t *testing.T) {
	tables := commandsWith(func(c *cobra.Command) bool {
		shows := c.Flags().Lookup("dry-run") == nil && c.CommandPath() != "gnt-cluster grants status" // that fails without services
		return shows && c.Flags().Lookup("separator") != nil
	})
	if len(tables) < 8 {
		t.Fatalf("found only %d tables", len(tables))
	}
	m := rapiMaster(t, 2)
	m.submitted()
	m.want(Node, "add", "node9.lab.test")
	m.want(Cluster, "rapi-user", "add", "amy", "--password-file", m.file("pw", "a good password\n"))
	title := regexp.MustCompile(`^[A-Z][\w/]*$`)
	for name, p := range tables {
		args := func(more ...string) []string { return append(strings.Fields(name)[1:], more...) }
		titles, rows, _ := strings.Cut(m.want(p, args("--separator", "|")...), "\n")
		for word := range strings.SplitSeq(titles, "|") {
			if !title.MatchString(word) {
				t.Errorf("%s: the title %q is no single word in capitals", name, word)
			}
		}
		if got := m.want(p, args("--separator", "|", "--no-headers")...); got != rows {
			t.Errorf("%s --no-headers: %q, want %q", name, got, rows)
		}
		for row := range strings.Lines(rows) {
			if strings.Contains("|"+strings.TrimSpace(row)+"|", "||") {
				t.Errorf("%s shows an empty value as nothing: %q", name, row)
			}
		}
		var list []json.RawMessage
		object := args("--json")
		if name == "gnt-cluster map" { // without fields it is the whole map
			object = append(object, "-o", "+name")
		}
		if m.wantJSON(&list, p, object...); len(list) != strings.Count(rows, "\n") {
			t.Errorf("%s --json: %d rows, the table has %q", name, len(list), rows)
		}
	}
}

// TestWatchPrintsJSON: each message is an object in its own line, and the last has the
// status.
func TestWatchPrintsJSON(t *testing.T) {
	m := master(t, 1)
	id := m.submitted()
	m.b.Do(state.KindJobUpdate, state.JobUpdate{ID: id, Status: state.JobRunning, Log: []state.LogLine{{Text: "a\nb"}}, Progress: []string{"1 of 2 <nodes>"}})
	m.b.Do(state.KindJobUpdate, state.JobUpdate{ID: id, Status: state.JobSuccess})
	r := m.run(Job, "watch", "--json", "1")
	lines := strings.Split(strings.TrimSpace(r.out), "\n")
	if len(lines) != 3 || r.code != ExitOK {
		t.Fatalf("%+v", r)
	}
	for i, want := range []string{`^{"job":1,"time":"2026-[^"]*Z","text":"a\\nb"}$`, `^{"job":1,"time":"2026-[^"]*Z","text":"1 of 2 .*"}$`, `^{"job":1,"status":"success","unreachable":\[\],"error":null,"remaining":\[\],"findings":\[\]}$`} {
		if !regexp.MustCompile(want).MatchString(lines[i]) {
			t.Errorf("line %d: %s", i, lines[i])
		}
	}
}

// TestSilentNodeIsNamed: a new node behind a firewall is no mere question mark.
func TestSilentNodeIsNamed(t *testing.T) {
	m := master(t, 3)
	v := cluster.Version{Epoch: 1, Version: 1}
	m.b.Confirm(rapi.NodeStatus{Node: statetest.ID(1), Version: v}, rapi.NodeStatus{Node: statetest.ID(3), Version: v})
	if r := m.run(Node, "list"); strings.Count(r.err, "\n") != 1 || !strings.Contains(r.err, "node2.lab.test (unknown)") {
		t.Errorf("%+v", r)
	}
}
