package cli

import (
	"fmt"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
	"rolekey/tools/cli/clitest"
	"rolekey/tools/console"
)

// answerAtTerminal runs gnt-cluster with a terminal as standard input and standard error, at which the
// answer is typed. It returns the exit code and what the terminal shows.
func (m *machine) answerAtTerminal(answer string, args ...string) (code int, shown string) {
	m.t.Helper()
	check := func(err error) {
		if err != nil {
			m.t.Fatal(err)
		}
	}
	screen, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	check(err)
	defer screen.Close()
	check(unix.IoctlSetPointerInt(int(screen.Fd()), unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetInt(int(screen.Fd()), unix.TIOCGPTN)
	check(err)
	tty, err := os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|unix.O_NOCTTY, 0)
	check(err)
	_, err = screen.WriteString(answer + "\n")
	check(err)
	code = m.runAs(func(a *app) { a.run.In = console.NewKeyboard(tty, nil) }, io.Discard, tty, Cluster, args...)
	tty.Close()
	text, _ := io.ReadAll(screen) // after the last byte, Linux reports EIO instead of EOF
	return code, string(text)
}

func TestPlacesThatExcludeTheLastPersonAsk(t *testing.T) {
	file, key := clitest.WriteKeyPair(t)
	line, err := os.ReadFile(file + ".pub")
	team := filepath.Join(t.TempDir(), "team.toml")
	if err != nil || os.WriteFile(team, fmt.Appendf(nil, "[admin.alice]\nssh_keys = [%q]\nfrom = ['10.78.0.0/24']\n", strings.TrimSpace(string(line))), 0o600) != nil {
		t.Fatal(err)
	}
	const typo, own = "modify alice --from 10.78.0.0/24", "10.77.0.2 40000 10.77.0.1 22"
	from := netip.MustParseAddrPort("10.77.0.2:40000")
	hers, others := []rpc.SSHConnection{{From: from, Key: key.Fingerprint()}}, []rpc.SSHConnection{{From: from, Key: statetest.SSHKey(1, "emergency").Fingerprint()}}
	bob := state.Admin{Name: "bob", SSH: []cluster.SSHKey{statetest.SSHKey(1, "bob")}}
	scoped := bob
	scoped.Scope = &state.Scope{Tags: []string{"db"}}
	for name, c := range map[string]struct {
		command, variable string
		connections       []rpc.SSHConnection
		other             *state.Admin
		asks              bool
	}{
		"a connection that a node reports": {command: typo, connections: hers, asks: true},
		"the command's own":                {command: typo, variable: own, asks: true},
		"a repeated add":                   {command: "add alice --ssh-key " + file + ".pub --from node:node1", connections: hers, asks: true},
		"a file that removes the other":    {command: "apply --submit " + team, connections: hers, other: &bob, asks: true},
		"the other has a scope":            {command: typo, connections: hers, other: &scoped, asks: true},
		"the other can log in":             {command: typo, connections: hers, other: &bob},
		"her network":                      {command: typo + " --from 10.77.0.0/24", connections: hers},
		"her node":                         {command: "modify alice --from node:node2", connections: hers},
		"anywhere":                         {command: "modify alice --from anywhere", connections: hers},
		"another key":                      {command: typo, variable: own, connections: others},
		"the console":                      {command: typo},
		"forced":                           {command: typo + " --yes-do-it", connections: hers},
		"a dry run":                        {command: typo + " --dry-run", connections: hers},
	} {
		t.Setenv("SSH_CONNECTION", c.variable)
		m, args := peopleMaster(t), strings.Fields("admin "+c.command)
		m.ends(succeeds(`[]`))
		m.b.Do(state.KindAdmin, state.AdminChange{Name: "alice", Set: &state.Admin{Name: "alice", SSH: []cluster.SSHKey{key}}})
		if c.other != nil {
			m.b.Do(state.KindAdmin, state.AdminChange{Name: "bob", Set: c.other})
		}
		m.b.Logins = map[cluster.NodeID]rpc.LoginsReport{statetest.ID(1): {Connections: c.connections}}
		code, shown := m.answerAtTerminal("n", args...)
		s, _ := m.b.State()
		if c.asks && (code != ExitDeclined || len(s.Jobs) > 0 || !strings.Contains(shown, "alice is connected from 10.77.0.2")) || !c.asks && code != ExitOK {
			t.Errorf("%s: exit code %d, %d jobs: %s", name, code, len(s.Jobs), shown)
		}
		if code, shown := m.answerAtTerminal("y", args...); code != ExitOK {
			t.Errorf("%s, confirmed: exit code %d: %s", name, code, shown)
		}
		if r := m.script(Cluster, args...); r.code != ExitOK || strings.Contains(r.err, "connected") {
			t.Errorf("%s, in a script: %+v", name, r)
		}
	}
}

func TestPlacesThatExcludeTheCallerWarn(t *testing.T) {
	file, key := clitest.WriteKeyPair(t)
	line, err := os.ReadFile(file + ".pub")
	team := filepath.Join(t.TempDir(), "team.toml")
	if err != nil || os.WriteFile(team, fmt.Appendf(nil, "[admin.alice]\nssh_keys = [%q]\nfrom = ['10.78.0.0/24']\n", strings.TrimSpace(string(line))), 0o600) != nil {
		t.Fatal(err)
	}

	const typo, own = "modify alice --from 10.78.0.0/24", "10.77.0.2 40000 10.77.0.1 22"
	const warning = "logged in as alice from 10.77.0.2, which the new places exclude, so this connection "
	hers, bobs := key.Fingerprint(), statetest.SSHKey(1, "bob")
	for name, c := range map[string]struct {
		command, variable, key string
		present                []netip.Prefix
		warns                  bool
	}{
		"modify":             {command: typo, variable: own, key: hers, warns: true},
		"forced":             {command: typo + " --yes-do-it", variable: own, key: hers, warns: true},
		"a repeated add":     {command: "add alice --ssh-key " + file + ".pub --from node:node1", variable: own, key: hers, warns: true},
		"a team file":        {command: "apply --submit " + team, variable: own, key: hers, warns: true},
		"her network":        {command: typo + " --from 10.77.0.0/24", variable: own, key: hers},
		"her node":           {command: typo + " --from node:node2", variable: own, key: hers},
		"an unknown node":    {command: typo + " --from node:node9", variable: own, key: hers},
		"anywhere":           {command: "modify alice --from anywhere", variable: own, key: hers},
		"another person":     {command: "modify bob --from 10.78.0.0/24", variable: own, key: hers},
		"another key":        {command: typo, variable: own, key: bobs.Fingerprint()},
		"an unknown key":     {command: typo, variable: own},
		"an unknown address": {command: typo, key: hers},
		"already excluded":   {command: typo, variable: own, key: hers, present: []netip.Prefix{netip.MustParsePrefix("10.79.0.0/24")}},
	} {
		t.Setenv("SSH_CONNECTION", c.variable)
		m := peopleMaster(t)
		m.ends(succeeds(`[]`))
		m.b.Do(state.KindAdmin, state.AdminChange{Name: "alice", Set: &state.Admin{Name: "alice", SSH: []cluster.SSHKey{key}, From: c.present}})
		m.b.Do(state.KindAdmin, state.AdminChange{Name: "bob", Set: &state.Admin{Name: "bob", SSH: []cluster.SSHKey{bobs}}})

		for option, want := range map[string]string{"--dry-run": warning + "would end", "": warning + "will end"} {
			var shown strings.Builder
			args := append([]string{"--root", m.at.Root, "admin"}, strings.Fields(c.command+" "+option)...)
			Run(rpc.WithSessionKey(t.Context(), c.key), Cluster, args, io.Discard, &shown)
			if got := shown.String(); strings.Contains(got, want) != c.warns || strings.Contains(got, "places exclude") != c.warns {
				t.Errorf("%s %s: got %q, want a warning: %t", name, option, got, c.warns)
			}
		}
	}
}

func TestLastLoginIsInJSON(t *testing.T) {
	m := peopleMaster(t)
	m.ends(succeeds(`[["last_login","True"]]`))
	for _, c := range []struct {
		program Program
		command string
	}{{Cluster, "admin remove alice"}, {Node, "remove node2"}} {
		var out struct {
			Changes   [][2]string `json:"changes"`
			LastLogin bool        `json:"last_login"`
		}
		m.wantJSON(&out, c.program, strings.Fields(c.command+" --yes-do-it --json")...)
		if s, _ := m.b.State(); !out.LastLogin || len(out.Changes) > 0 || !strings.Contains(string(s.Jobs[s.NextJob-1].Ops[0]), `"force":true`) {
			t.Errorf("%s: %+v, %s", c.command, out, s.Jobs[s.NextJob-1].Ops[0])
		}
	}
	m.ends(succeeds(`[["incomplete","node1.lab.test"]]`))
	m.fail(ExitPending, "not complete on node1.lab.test", Node, "remove", "node2")
}
