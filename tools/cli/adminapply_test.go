package cli

import (
	"context"
	"net/http"
	"os"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/input/teamfile"
	"rolekey/internal/remaining"
	"rolekey/masterd/rapi"
	"rolekey/masterd/rapi/rapitest"
	"rolekey/masterd/state"
	"rolekey/rpc"
	"rolekey/tools/internal/cli/clitest"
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

func TestOnAllNeedsTheLevel(t *testing.T) {
	m := master(t, 2)
	m.b.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelLeaders})
	m.fail(ExitFailed, "--on needs feature level 7", Cluster, "admin", "modify", "alice", "--on", "all")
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
		s.level.Store(cluster.FeatureLevel)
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
