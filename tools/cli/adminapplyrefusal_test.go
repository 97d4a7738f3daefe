package cli

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/input/teamfile"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
	"rolekey/tools/internal/apiclient"
	"rolekey/tools/internal/cli/people"
)

func makeTeamKey(n int) cluster.SSHKey { return statetest.SSHKey(30+n, "team") }

// formatTable returns the table of a person with the keys of these numbers.
func formatTable(name string, keys ...int) string {
	p := teamfile.Person{Name: name}
	for _, n := range keys {
		p.Keys = append(p.Keys, teamfile.Key{SSHKey: makeTeamKey(n)})
	}
	return teamfile.Format([]teamfile.Person{p})
}

func (m *machine) addPerson(name string, keys ...int) {
	p := state.Admin{Name: name}
	for _, n := range keys {
		p.SSH = append(p.SSH, makeTeamKey(n))
	}
	m.b.Do(state.KindAdmin, state.AdminChange{Name: name, Set: &p})
}

// startTeam returns a master with alice, bob and carol, from which frank was removed.
func startTeam(t *testing.T) *machine {
	m := peopleMaster(t)
	m.addPerson("alice", 1)
	m.addPerson("bob", 2, 3)
	m.addPerson("carol", 4)
	m.addPerson("frank", 5)
	m.b.Do(state.KindAdmin, state.AdminChange{Name: "frank"})
	return m
}

func TestRefusedTeamNamesWhoKeepsAccess(t *testing.T) {
	m := startTeam(t)
	m.ends(state.JobUpdate{Status: state.JobError, Error: new("a hook has refused")})
	base := formatTable("alice", 1) + formatTable("bob", 2) + "from = ['192.0.2.0/24']\n"
	want := []string{
		fmt.Sprintf("gnt-cluster admin modify bob --remove-ssh-key %s --from 192.0.2.0/24 --root %s", makeTeamKey(3).Fingerprint(), m.at.Root),
		"gnt-cluster admin remove carol --root " + m.at.Root,
	}
	for reason, text := range map[string]string{
		"readmission":  base + formatTable("frank", 5),
		"unknown node": base + formatTable("erin", 6) + "on = ['node:new']\n",
		"wrong value":  base + formatTable("erin", 6) + "until = 'soon'\n",
		"unknown key":  base + "[admin.erin]\nssh_key = []\n",
		"failed job":   base,
	} {
		for _, options := range [][]string{nil, {"--dry-run"}, {"--json"}} {
			r := m.script(Cluster, append([]string{"admin", "apply", m.file("team.toml", text)}, options...)...)
			if r.code != ExitFailed || !strings.Contains(r.err, "Nothing was applied, and nobody was removed.") || !strings.Contains(r.err, want[0]+"\n") || !strings.Contains(r.err, want[1]+"\n") ||
				strings.Contains(r.err, "alice") || strings.Contains(r.err, "noded deny") {
				t.Errorf("%s %q: %+v", reason, options, r)
			}
			var out people.TeamRefused
			if slices.Contains(options, "--json") && (json.Unmarshal([]byte(r.out), &out) != nil || len(out.NotRevoked) != 2 || out.NotRevoked[1].Command != want[1]) {
				t.Errorf("%s: %s", reason, r.out)
			}
		}
	}
	r := m.script(Cluster, "admin", "apply", m.file("team.toml", base+"[admin.carol"), "--json")
	if r.code != ExitFailed || !strings.Contains(r.err, "Nothing was applied, and nobody was removed.") || strings.Contains(r.err, "remove carol") || !strings.Contains(r.out, `"not_revoked": null`) {
		t.Errorf("no TOML: %+v", r)
	}
	m.fail(ExitFailed, `--from '$(id)'`, Cluster, "admin", "apply", m.file("team.toml", formatTable("alice", 1)+"from = ['$(id)']"))
}

func TestRevokeOnly(t *testing.T) {
	for name, c := range map[string]struct {
		file string
		code int
		want []string // the lines of the plan that name a person
		kept string
	}{
		"gains are left out": {
			formatTable("alice", 1, 7) + formatTable("bob", 2) + formatTable("frank", 5) + formatTable("erin", 6) + "on = ['node:new']\n",
			ExitOK,
			[]string{"Modified administrator bob", "Removed administrator carol"},
			"",
		},
		"a rename waits": {formatTable("alice", 1) + formatTable("robert", 2, 3), ExitOK, []string{"Removed administrator carol"}, ""},
		"the last key holds up no removal": {
			formatTable("alice", 7), ExitPending, []string{"Removed administrator bob", "Removed administrator carol"}, "admin remove alice",
		},
		"other places": {
			formatTable("alice", 1) + formatTable("bob", 2, 3) + "from = ['node:new']\n", ExitPending, []string{"Removed administrator carol"}, "admin modify bob --from node:new",
		},
	} {
		m := startTeam(t)
		m.ends(succeeds(`[]`))
		r := m.script(Cluster, "admin", "apply", "--revoke-only", m.file("team.toml", c.file))
		var got []string
		for line := range strings.Lines(r.out) {
			if head, _, _ := strings.Cut(line, ":"); strings.Contains(head, " administrator ") {
				got = append(got, head)
			}
		}
		if r.code != c.code || !slices.Equal(got, c.want) || strings.Contains(r.out, "added") || !strings.Contains(r.err, c.kept) {
			t.Errorf("%s: %+v", name, r)
		}
	}
}

func TestRemovalWithoutMasterNamesDeny(t *testing.T) {
	defer func(was time.Duration) { apiclient.ElectionLimit = was }(apiclient.ElectionLimit)
	apiclient.ElectionLimit = time.Millisecond
	refuse := func(code cluster.Code) *machine {
		m := startTeam(t)
		m.b.Fail(nil, cluster.Errorf(code, "no master"))
		return m
	}
	regular := newMachine(t)
	regular.serveNoded(rpc.LocalStatusReply{State: "member", Role: "regular", Name: statetest.Name(3), Master: statetest.Name(1)})
	site := newSite(t)
	site.master.Store(0)
	for name, c := range map[string]struct {
		m       *machine
		options []string
	}{
		"no quorum":    {refuse(cluster.CodeNoQuorum), nil},
		"locked":       {refuse(cluster.CodeLocked), nil},
		"regular node": {regular, nil},
		"on-master":    {site.nodes[2], []string{"--on-master"}},
		"via":          {site.machine, []string{"--via", string(statetest.Name(2))}},
		"via, no host": {site.machine, []string{"--via", "gone"}},
	} {
		for command, want := range map[string]string{
			"remove carol":               "noded deny carol\n",
			"modify carol --until 1h":    "noded deny carol\n",
			"modify carol --on tag:db":   "noded deny carol\n",
			"modify carol --until never": "",
			"remove carol;id":            "noded deny NAME\n",
			"apply " + c.m.file("team.toml", formatTable("alice", 1)): "noded deny ",
		} {
			r := c.m.script(Cluster, slices.Concat([]string{"admin"}, strings.Fields(command), c.options)...)
			if r.code == ExitOK || !strings.Contains(r.err, want) || want == "" && strings.Contains(r.err, "noded deny") {
				t.Errorf("%s: %s: %+v", name, command, r)
			}
		}
	}
}

func TestTeamCheckNeedsNoCluster(t *testing.T) {
	m := newMachine(t)
	text := strings.Replace(formatTable("alice", 1), `",`, ` emergency",`, 1) + "from = ['node:bastion']\n"
	r := m.script(Cluster, "admin", "check", m.file("team.toml", text))
	if r.code != ExitOK || !strings.Contains(r.err, "team.toml:3: admin.alice.ssh_keys[1]: by its comment this is an emergency key") {
		t.Errorf("%+v", r)
	}
	m.fail(ExitFailed, "team.toml:6: admin.alice.on: ", Cluster, "admin", "check", m.file("team.toml", text+"on = ['db']"))
	m.fail(ExitFailed, "team.toml:6: this line marks a merge conflict", Cluster, "admin", "check", m.file("team.toml", text+"======="))
}
