package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/input/teamfile"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/rapi"
	"rolekey/masterd/rapi/rapitest"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
	"rolekey/tools/cli/clitest"
	"rolekey/tools/cli/people"
	"rolekey/tools/client"
)

func TestAdminApply(t *testing.T) {
	m := peopleMaster(t)
	private, key := clitest.WriteKeyPair(t)
	text := teamfile.Format([]teamfile.Person{{Name: "alice", Keys: []teamfile.Key{{SSHKey: key}}}})
	file := m.file("team.toml", text)
	m.ends(succeeds(`[["people_changed","1"]]`))
	if out := m.want(Cluster, "admin", "apply", file, "--dry-run"); !strings.HasPrefix(out, "Would add administrator alice: root on 2 node(s), 2 gained\n - SSH key added: "+key.Fingerprint()) {
		t.Error(out)
	}
	if out := m.runOnTerminal(Cluster, "admin", "apply", file, "--dry-run"); !strings.HasPrefix(out, "Would add administrator alice: root on 2 nodes\n") {
		t.Errorf("on a terminal: %s", out)
	}
	if r := m.given(text, Cluster, "admin", "apply", "-", "--dry-run", "--json"); r.code != 0 || !strings.Contains(r.out, `"changed": true`) {
		t.Errorf("%+v", r)
	}
	m.ends(succeeds(`[["people_changed","1"],["incomplete","node2.lab.test"]]`))
	if r := m.run(Cluster, "admin", "apply", file, "--json"); r.code != ExitPending || !strings.Contains(r.out, `"incomplete"`) {
		t.Errorf("%+v", r)
	}

	m.b.OnSubmit = func(int64, map[string]any) { t.Error("a job was submitted") }
	m.fail(ExitFailed, "bad.toml:5: admin.alice.from: Node 'x' not known", Cluster, "admin", "apply", m.file("bad.toml", text+`from = ["node:x"]`))
	m.fail(ExitFailed, state.AdminsChanged, Cluster, "admin", "apply", file, "--if-version", "0a")
	m.fail(ExitFailed, "--if-version", Cluster, "admin", "apply", file, "--if-version", "")
	secret, err := os.ReadFile(private)
	if r := m.run(Cluster, "admin", "apply", private); err != nil || r.code != ExitFailed || !strings.Contains(r.err, ":1: this is a private key") || strings.Contains(r.err, string(secret[40:60])) {
		t.Errorf("%v, %+v", err, r)
	}
	m.b.Do(state.KindAdmin, state.AdminChange{Name: "alice", Set: &state.Admin{Name: "alice", SSH: []cluster.SSHKey{key}}})
	if out := m.want(Cluster, "admin", "export"); out != text {
		t.Error(out)
	}
}

// TestAdminApplyPlansAgain if another job has changed the list first, unless a version is named.
func TestAdminApplyPlansAgain(t *testing.T) {
	m := peopleMaster(t)
	_, key := clitest.WriteKeyPair(t)
	file, jobs := m.file("team.toml", teamfile.Format([]teamfile.Person{{Name: "alice", Keys: []teamfile.Key{{SSHKey: key}}}})), 0
	m.b.OnSubmit = func(id int64, _ map[string]any) {
		u := state.JobUpdate{Status: state.JobError, Error: new(state.AdminsChanged)}
		if jobs++; jobs == 2 {
			u = succeeds(`[]`)
		}
		u.ID = id
		m.b.Do(state.KindJobUpdate, u)
	}
	m.want(Cluster, "admin", "apply", file)
	s, _ := m.b.State()
	if m.fail(ExitFailed, state.AdminsChanged, Cluster, "admin", "apply", file, "--if-version", s.AdminsVersion()); jobs != 3 {
		t.Errorf("%d jobs", jobs)
	}
}

// TestAdminApplyAssumesNodes: a dry run accepts nodes that have yet to join, and finds all other errors.
func TestAdminApplyAssumesNodes(t *testing.T) {
	m := peopleMaster(t)
	_, key := clitest.WriteKeyPair(t)
	text := teamfile.Format([]teamfile.Person{{Name: "dana", Keys: []teamfile.Key{{SSHKey: key}}}})
	apply := func(more string, options ...string) []string {
		return append([]string{"admin", "apply", m.file("team.toml", text+more), "--assume-node=new.lab.test", "--assume-node=node1.lab.test"}, options...)
	}
	m.ends(succeeds(`[["people_changed","1"]]`))
	if out := m.want(Cluster, apply("", "--dry-run", "--json")...); !strings.Contains(out, `"job"`) {
		t.Errorf("a file without the node: %s", out)
	}
	m.b.OnSubmit = func(int64, map[string]any) { t.Error("a job was submitted") }
	const named = "on = ['node:new']\nfrom = ['node:new.lab.test']\n"
	if r := m.run(Cluster, apply(named, "--dry-run")...); r.code != ExitOK || !strings.Contains(r.out, "Would add administrator dana: root on 1 node(s)") || !strings.Contains(r.err, "The plan assumes") {
		t.Errorf("%+v", r)
	}
	m.fail(ExitFailed, "only with --dry-run", Cluster, apply(named)...)
	m.fail(ExitFailed, "Node 'typo' not known", Cluster, apply("on = ['node:new', 'node:typo']", "--dry-run")...)
	m.fail(ExitFailed, "is no network", Cluster, apply("from = ['node:new', '10.0.0.1/8']", "--dry-run")...)
	if s, _ := m.b.State(); s.Find("new") != nil {
		t.Error("the state has the assumed node")
	}
}

// settledBackend lists no remaining access.
type settledBackend struct{ *rapitest.Backend }

func (settledBackend) RefreshRemaining(context.Context) (remaining.List, error) { return nil, nil }

func (settledBackend) Remaining() (remaining.List, error) { return nil, nil }

func TestAdminApplyPassesClosingOptions(t *testing.T) {
	m := newMachine(t)
	m.b = rapitest.New(t, 2)
	m.b.Do(state.KindFeatureLevel, state.FeatureLevel{Level: cluster.FeatureLevel})
	rapitest.ServeUnix(t, m.at.MasterdSock(), rapi.New(settledBackend{m.b}, m.b.Now))
	_, key := clitest.WriteKeyPair(t)
	file := m.file("team.toml", teamfile.Format([]teamfile.Person{{Name: "alice", Keys: []teamfile.Key{{SSHKey: key}}}}))
	for option, member := range map[string]string{"--unmanaged-too": "unmanaged_too", "--kill-processes": "kill_processes"} {
		m.ends(succeeds(`[["people_changed","1"]]`))
		end, seen := m.b.OnSubmit, false
		m.b.OnSubmit = func(id int64, op map[string]any) {
			seen = op[member] == true && op["unmanaged_too"] != op["kill_processes"]
			end(id, op)
		}
		if m.want(Cluster, "admin", "apply", file, option); !seen {
			t.Errorf("the job lacks %s, or has the other option", option)
		}
	}
}

func TestRevokingOwnKeyIsAnnounced(t *testing.T) {
	m := peopleMaster(t)
	ownFile, own := clitest.WriteKeyPair(t)
	nextFile, next := clitest.WriteKeyPair(t)
	m.b.Do(state.KindAdmin, state.AdminChange{Name: "alice", Set: &state.Admin{Name: "alice", SSH: []cluster.SSHKey{own}}})
	writeTeam := func(name string, key cluster.SSHKey) string {
		return m.file(name+".toml", teamfile.Format([]teamfile.Person{{Name: name, Keys: []teamfile.Key{{SSHKey: key}}}}))
	}
	m.ends(succeeds(`[]`))
	for command, ends := range map[string]bool{
		"remove alice":                      true,
		"remove bob":                        false,
		"modify alice --remove-ssh-key all": true,
		"modify alice --remove-ssh-key " + own.Fingerprint(): true,
		"modify alice --ssh-key " + nextFile + ".pub":        true,
		"modify alice --ssh-key " + ownFile + ".pub":         false,
		"modify alice --add-ssh-key " + nextFile + ".pub":    false,
		"apply " + writeTeam("alice", next):                  true,
		"apply " + writeTeam("renamed", own):                 false,
	} {
		var out strings.Builder
		Run(rpc.WithSessionKey(t.Context(), own.Fingerprint()), Cluster, append([]string{"--root", m.at.Root, "admin"}, strings.Fields(command)...), &out, &out)
		if first, _, _ := strings.Cut(out.String(), "\n"); strings.HasSuffix(first, "this connection will end.") != ends {
			t.Errorf("%s:\n%s", command, &out)
		}
	}
}

// TestReplacingOwnKeyIsNoRefusal: the connection of --via ends before or after the master's answer.
func TestReplacingOwnKeyIsNoRefusal(t *testing.T) {
	for _, answers := range []bool{true, false} {
		s := newSite(t)
		_, own := clitest.WriteKeyPair(t)
		_, next := clitest.WriteKeyPair(t)
		s.b.Do(state.KindFeatureLevel, state.FeatureLevel{Level: cluster.FeatureLevel})
		s.b.Do(state.KindAdmin, state.AdminChange{Name: "alice", Set: &state.Admin{Name: "alice", SSH: []cluster.SSHKey{own}}})
		s.writeProgram("sshd", `sh -c "$1"; exit`) // the search for the key ends there, also if the test runs in tmux
		s.replaceLogin(1, "export SSH_USER_AUTH="+s.file("sshauth.1", "publickey "+teamfile.Key{SSHKey: own}.String())+
			`; ROLEKEY_ROOT=$(readlink "$2") exec ./sshd "$3"`)
		s.override = func(_ int32, w http.ResponseWriter, _ *http.Request) bool {
			s.replaceLogin(1, "echo 'Permission denied (publickey).' >&2; exit 255")
			if w.Header().Set("Connection", "close"); !answers {
				panic(http.ErrAbortHandler)
			}
			return false
		}
		file := s.file("team.toml", teamfile.Format([]teamfile.Person{{Name: "alice", Keys: []teamfile.Key{{SSHKey: next}}}}))
		r := s.script(Cluster, "admin", "apply", file, "--via", "node1.lab.test")
		if !strings.Contains(r.err, "this connection will end") || strings.Contains(r.err, "noded deny") || strings.Contains(r.err, "whose access") {
			t.Errorf("%+v", r)
		}
	}
}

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
	defer func(was time.Duration) { client.ElectionLimit = was }(client.ElectionLimit)
	client.ElectionLimit = time.Millisecond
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

func TestExportAuthorizedKeys(t *testing.T) {
	m := master(t, 4)
	m.b.Do(state.KindFeatureLevel, state.FeatureLevel{Level: cluster.FeatureLevel})
	m.b.AddScopedPeople()
	for i, a := range []state.Admin{
		{Name: "bob", From: []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")}, Until: time.Date(2097, 3, 1, 18, 0, 0, 0, time.UTC)},
		{Name: "eve", Until: statetest.Epoch},
	} {
		a.SSH = []cluster.SSHKey{statetest.SSHKey(30+i, a.Name)}
		m.b.Do(state.KindAdmin, state.AdminChange{Name: a.Name, Set: &a})
	}
	for options, want := range map[string][]string{
		"":             {"alice", "bob", "bob"},
		"--node node2": {"alice", "bob", "bob", "dana"},
		"--node node3": {"alice", "bob", "bob"}, // it has the tag, but is master capable
		"--node node4": {"alice", "bob", "bob"},
	} {
		r := m.run(Cluster, append([]string{"admin", "export", "--authorized-keys"}, strings.Fields(options)...)...)
		var names []string
		for line := range strings.Lines(r.out) {
			before, _, _ := strings.Cut(line, " (exported from Rolekey")
			names = append(names, before[strings.LastIndexByte(before, ' ')+1:])
		}
		if r.code != 0 || !slices.Equal(names, want) || !strings.Contains(r.out, "\n"+`from="192.0.2.0/24",expiry-time="20970301180000Z" ssh-ed25519 `) {
			t.Errorf("%q: %+v", options, r)
		}
		if !strings.Contains(r.err, "outlast the removal") || !strings.Contains(r.err, "Left out: eve SHA256:") {
			t.Errorf("%q: %s", options, r.err)
		}
	}
	m.fail(ExitFailed, "not known", Cluster, "admin", "export", "--authorized-keys", "--node", "node9")
	m.fail(ExitFailed, "--node", Cluster, "admin", "export", "--authorized-keys", "--node", "")
	m.fail(ExitFailed, "only with --authorized-keys", Cluster, "admin", "export", "--node", "node2")
}
