package cli

import (
	"context"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/ProtonMail/go-crypto/openpgp/armor"
	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/internal/input/recipients"
	"rolekey/internal/input/recipients/keytest"
	"rolekey/internal/paths"
	"rolekey/masterd/rapi"
	"rolekey/masterd/rapi/rapitest"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
	"rolekey/tools/cli/clitest"
	"rolekey/tools/client"
)

func TestViaFindsTheMaster(t *testing.T) {
	s := newSite(t)
	s.want(Node, "modify", "-D", "yes", "node3", "--via", "gone,node3.lab.test")
	logins := strings.Split(strings.TrimSpace(s.readLogins()), "\n")
	want := []string{
		"-l root -- gone exec rolekey dial-stdio", "-l root -- node3.lab.test exec rolekey dial-stdio",
		"-l root -- node1.lab.test exec rolekey dial-stdio --cluster " + s.cluster.String(),
	}
	if len(logins) != len(want) || s.countJobs() != 1 {
		t.Fatalf("%d jobs after the logins %q", s.countJobs(), logins)
	}
	for i, l := range logins {
		if !strings.HasSuffix(l, want[i]) || !strings.HasPrefix(l, "-a -x ") || !strings.Contains(l, "ClearAllForwardings=yes") {
			t.Errorf("login %d: %s", i, l)
		}
	}
}

func TestOnMasterFromNodes(t *testing.T) {
	s := newSite(t)
	s.nodes[1].want(Node, "modify", "-D", "yes", "node3", "--on-master")
	if s.readLogins() != "" {
		t.Errorf("the master uses ssh: %s", s.readLogins())
	}
	var origin atomic.Value
	s.override = func(_ int32, _ http.ResponseWriter, r *http.Request) bool {
		origin.Store(r.Header.Get(rpc.OriginHeader))
		return false
	}
	s.nodes[2].want(Node, "modify", "-D", "no", "node3", "--on-master")
	if s.countJobs() != 2 || origin.Load() != statetest.ID(2).String() {
		t.Errorf("%d jobs, the last from %q", s.countJobs(), origin.Load())
	}
	s.fail(ExitNoCluster, "--via HOST", Node, "list", "--on-master")
}

// TestViaExplainsFailures: whatever is wrong with the master, it gets no request.
func TestViaExplainsFailures(t *testing.T) {
	s := newSite(t)
	other := cluster.NewUUID().String()
	for login, want := range map[string]string{
		`echo "$3"; exit 0`: "but rolekey dial-stdio did not run",
		`echo 'root@node1: Permission denied (publickey).' >&2; exit 255`:                             "a person with a scope",
		`echo 'Host key verification failed.' >&2; exit 255`:                                          "gnt-cluster ssh-config",
		`echo 'rolekey-dial-stdio/1 {"cluster":"` + other + `","in_office":true}'; exec cat`:          "belongs to cluster " + other,
		`echo 'rolekey-dial-stdio/1 {"cluster":"` + s.cluster.String() + `","master":"-oA=b"}'; exit`: "read what node1.lab.test says",
		`echo 'rolekey-dial-stdio/1 {"cluster":"` + s.cluster.String() + `","master":"a;b"}'; exit`:   "read what node1.lab.test says",
	} {
		s.replaceLogin(1, login)
		if r := s.run(Node, "modify", "-D", "yes", "node3", "--via", "node3.lab.test"); r.code == ExitOK || !strings.Contains(r.err, want) {
			t.Errorf("%s: exit code %d: %s", login, r.code, r.err)
		}
		if r := s.run(Cluster, "backup", "-", "--via", "node3.lab.test"); !strings.Contains(r.err, want) || strings.Contains(r.err, "does not answer") {
			t.Errorf("backup: %s: %s", login, r.err)
		}
	}
	s.fail(ExitFailed, "No route to host", Node, "list", "--via", "gone")
	if s.writes.Load() != 0 {
		t.Errorf("%d requests were sent", s.writes.Load())
	}
}

func TestRelayRefusesElsewhere(t *testing.T) {
	s := newSite(t)
	for node, id := range map[int]cluster.UUID{1: cluster.NewUUID(), 2: s.cluster, 3: s.cluster} {
		relay := exec.Command("rolekey", RelayCommand, "--cluster", id.String())
		relay.Env = append(os.Environ(), "ROLEKEY_ROOT="+s.nodes[node].at.Root)
		if out, _ := relay.Output(); relay.ProcessState.ExitCode() != ExitNotMaster || !strings.Contains(string(out), `"in_office":false`) {
			t.Errorf("node%d: %v: %s", node, relay.ProcessState, out)
		}
	}
}

// TestOnMasterRepeatsOnlyWhatWasRefused: the master changes during the first request.
func TestOnMasterRepeatsOnlyWhatWasRefused(t *testing.T) {
	const lost = "may or may not have been carried out"
	sure := func(_ *site, w http.ResponseWriter, _ *http.Request) {
		refuse(w, wire.Error{Reason: cluster.CodeNotMaster})
	}
	unsure := func(_ *site, w http.ResponseWriter, _ *http.Request) {
		refuse(w, wire.Error{Reason: cluster.CodeNotMaster, Unsure: true})
	}
	noQuorum := func(_ *site, w http.ResponseWriter, _ *http.Request) {
		refuse(w, wire.Error{Reason: cluster.CodeNoQuorum, Message: "may still take effect"})
	}
	clocksDiffer := func(_ *site, w http.ResponseWriter, _ *http.Request) {
		refuse(w, wire.Error{Reason: cluster.CodeNoQuorum, Message: "the readings", ClocksDiffer: true})
	}
	die := func(s *site, _ http.ResponseWriter, r *http.Request) {
		rapi.New(s.b, s.b.Now).ServeHTTP(httptest.NewRecorder(), r)
		panic(http.ErrAbortHandler)
	}
	for name, c := range map[string]struct {
		first      func(*site, http.ResponseWriter, *http.Request)
		program    Program
		args       []string
		says       string // "": it succeeds
		sent, jobs int
	}{
		"refused job":     {sure, Node, jobArgs, "", 2, 1},
		"refused call":    {sure, Node, noJobArgs, "", 2, 0},
		"unsure call":     {unsure, Node, noJobArgs, lost, 1, 0},
		"lost quorum":     {noQuorum, Node, noJobArgs, "may still take effect", 1, 0},
		"clocks differ":   {clocksDiffer, Node, jobArgs, "the readings", 1, 0},
		"unanswered job":  {die, Node, jobArgs, "", 2, 1},
		"unanswered call": {die, Node, noJobArgs, lost, 1, 0},
		"unanswered PUT":  {die, Cluster, []string{"queue", "drain", "--via", "node1.lab.test"}, lost, 1, 0},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.override = func(n int32, w http.ResponseWriter, r *http.Request) bool {
				if n == 1 {
					s.master.Store(2)
					c.first(s, w, r)
				}
				return n == 1
			}
			r := s.run(c.program, c.args...)
			if (r.code == ExitOK) != (c.says == "") || !strings.Contains(r.err, c.says) || int(s.writes.Load()) != c.sent || s.countJobs() != c.jobs {
				t.Errorf("exit code %d after %d requests, with %d jobs: %s", r.code, s.writes.Load(), s.countJobs(), r.err)
			}
		})
	}
}

// TestViaOutlivesItsHost: the host that the person has named dies as the master.
func TestViaOutlivesItsHost(t *testing.T) {
	s := newSite(t)
	s.override = func(n int32, _ http.ResponseWriter, _ *http.Request) bool {
		if n == 1 {
			s.master.Store(2)
			s.check(os.Remove(filepath.Join(s.dir, "node1.lab.test")))
			panic(http.ErrAbortHandler)
		}
		return false
	}
	if s.want(Node, jobArgs...); s.countJobs() != 1 {
		t.Errorf("%d jobs", s.countJobs())
	}
}

// TestOnMasterLosesItsKey: the job takes the caller's login away. A candidate follows it by its own
// daemon, and a person learns its number.
func TestOnMasterLosesItsKey(t *testing.T) {
	lockOut := func(answers bool) *site {
		s := newSite(t)
		s.override = func(_ int32, w http.ResponseWriter, _ *http.Request) bool {
			s.replaceLogin(1, "echo 'Permission denied (publickey).' >&2; exit 255")
			if w.Header().Set("Connection", "close"); !answers {
				panic(http.ErrAbortHandler)
			}
			return false
		}
		return s
	}
	lockOut(true).fail(ExitFailed, "The master has accepted job 1, but", Node, jobArgs...)
	lockOut(false).fail(ExitFailed, "may or may not have been carried out", Node, jobArgs...)
	lockOut(true).nodes[2].want(Node, "modify", "-D", "yes", "node3", "--on-master")
}

// TestOnMasterWaitsForAnElection: there is no master until the command has looked for one three times.
func TestOnMasterWaitsForAnElection(t *testing.T) {
	s := newSite(t)
	s.master.Store(0)
	s.electAt.Store(3)
	if s.want(Node, jobArgs...); s.searches.Load() < 3 || s.countJobs() != 1 {
		t.Errorf("%d jobs after %d searches", s.countJobs(), s.searches.Load())
	}
}

func TestOnMasterGivesUpWithoutAMaster(t *testing.T) {
	s := newSite(t)
	s.master.Store(0)
	defer func(old time.Duration) { client.ElectionLimit = old }(client.ElectionLimit)
	client.ElectionLimit = 0
	s.fail(ExitNoQuorum, "No master in office was reached", Node, jobArgs...)
	s.nodes[1].fail(ExitNoQuorum, "No master in office was reached", Node, "list", "--on-master")
}

func TestViaAsksNoPasswordAfterReplacingItsKey(t *testing.T) {
	_, own := clitest.WriteKeyPair(t)
	nextFile, other := clitest.WriteKeyPair(t)

	for loginKey, want := range map[string]bool{own.Fingerprint(): true, other.Fingerprint(): false} {
		s := newSite(t)
		s.b.Do(state.KindFeatureLevel, state.FeatureLevel{Level: cluster.FeatureLevel})
		s.b.Do(state.KindAdmin, state.AdminChange{Name: "alice", Set: &state.Admin{Name: "alice", SSH: []cluster.SSHKey{own}}})
		addKey := `read -r _; read -r greeting; echo "${greeting%?}"',"session_key":"` + loginKey + `"}'; cat`
		s.replaceLogin(1, `ROLEKEY_ROOT=$(readlink "$2") sh -c "$3" | { `+addKey+`; }; exit`)
		s.override = func(_ int32, w http.ResponseWriter, _ *http.Request) bool {
			w.Header().Set("Connection", "close")
			return false
		}

		s.want(Cluster, "admin", "modify", "alice", "--ssh-key", nextFile+".pub", "--via=node1.lab.test")
		first, later, _ := strings.Cut(s.readLogins(), "\n")
		if strings.Contains(first, "BatchMode") || later == "" || strings.Contains(later, "BatchMode=yes") != want {
			t.Errorf("got the logins\n%swant batch mode after the first: %t", s.readLogins(), want)
		}
	}
}

func TestViaWithoutAMajority(t *testing.T) {
	s := newSite(t)
	s.master.Store(noMajority)

	r := s.run(Cluster, "status", "--via=gone,node1.lab.test")
	for _, want := range []string{"node1.lab.test says: two voters are down", "tart them"} {
		if r.code != ExitNoQuorum || !strings.Contains(r.out, want) {
			t.Errorf("got %+v, want exit code %d and %q", r, ExitNoQuorum, want)
		}
	}
	if got := strings.Count(s.readLogins(), "\n"); got != 2 {
		t.Errorf("got %d logins, want 2", got)
	}

	s.electAt.Store(s.searches.Load() + 3) // a change waits, because the voters may be starting
	s.want(Node, jobArgs...)
}

func TestOnMasterRefusals(t *testing.T) {
	s := newSite(t)
	for _, command := range []string{
		"init c", "recover", "restore f", "evict n", "master-failover", "masterfailover", "master-ping", "destroy",
		"recovery-key new", "ssh n", "command true", "copyfile /f", "version",
	} {
		words := strings.Fields(command)
		for _, option := range []string{"--on-master", "--via=node1.lab.test"} {
			s.nodes[2].fail(ExitFailed, "is about the machine where it runs", Cluster, append([]string{option}, words...)...)
		}
	}
	s.nodes[2].fail(ExitFailed, "does not go through the master", Cluster, "unlock", "n", "--on-master")
	s.fail(ExitFailed, "would send a private key", Cluster, "renew-crypto", "--rapi-certificate", "f", "--via", "node1.lab.test")
	for _, via := range []string{"-oProxyCommand=x", "a b", "a,,b", "a@x,b@y", "$(x)", "-x@a"} {
		s.fail(ExitFailed, "--via: ", Node, "list", "--via="+via)
	}
	s.fail(ExitFailed, "--via has an empty value", Node, "list", "--via=")
	s.fail(ExitFailed, "--via works over SSH", Node, "list", "--via=a", "--rapi=https://b")
	if s.readLogins() != "" {
		t.Errorf("logins: %s", s.readLogins())
	}
}

func TestFailoverWithVia(t *testing.T) {
	s := newSite(t)
	s.override = func(_ int32, w http.ResponseWriter, r *http.Request) bool {
		var got rpc.FailoverRequest
		if err := json.NewDecoder(r.Body).Decode(&got); err != nil || r.URL.Path != rpc.LocalFailover || got.To != "node2" {
			t.Errorf("got %s %+v (%v), want a failover to node2", r.URL, got, err)
		}
		_ = json.NewEncoder(w).Encode(rpc.FailoverReply{Master: statetest.Name(2), Previous: statetest.Name(1)})
		return true
	}

	s.fail(ExitFailed, "--to", Cluster, "master-failover", "--to=", "--via", "node3.lab.test")
	s.want(Cluster, "master-failover", "--to", "node2", "--via", "node3.lab.test")
	if got := s.writes.Load(); got != 1 {
		t.Errorf("the master got %d requests, want 1", got)
	}
}

func TestProfileWithVia(t *testing.T) {
	s := newSite(t)
	t.Setenv("XDG_CONFIG_HOME", s.dir+"/config")
	t.Setenv("ROLEKEY_PROFILE", "lab")
	s.check(os.MkdirAll(s.dir+"/config/rolekey", 0o700))
	s.writeProgram("config/rolekey/lab.toml", `via = "node2.lab.test"`)
	if out := s.want(Cluster, "getmaster"); out != "node1.lab.test\n" {
		t.Errorf("%q", out)
	}
	s.nodes[2].fail(ExitFailed, "Without --to NODE", Cluster, "master-failover")
	s.nodes[2].fail(ExitFailed, "a profile that has via", Cluster, "destroy", "--yes-do-it")
	s.nodes[2].fail(ExitFailed, "works only on a node", Cluster, "evict", "--list")
}

// TestLostLeadershipIsUnsure: the master says that a change may have been committed.
func TestLostLeadershipIsUnsure(t *testing.T) {
	b, gone := rapitest.New(t, 2), cluster.Errorf(cluster.CodeNotMaster, "gone")
	b.SubmitErr, b.OnRefuse = gone, func() { b.Fail(nil, gone) }
	m := newMachine(t)
	rapitest.ServeUnix(t, m.at.MasterdSock(), rapi.New(b, b.Now))
	c := http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return paths.DialUnix(ctx, m.at.MasterdSock())
	}}}
	for _, want := range []bool{true, false} { // the second is refused before it is tried
		answer, err := c.Post("http://masterd/2/nodes/node2/modify", "application/json", strings.NewReader(`{"drained":true}`))
		if err != nil {
			t.Fatal(err)
		}
		var e wire.Error
		if err := errors.Join(json.NewDecoder(answer.Body).Decode(&e), answer.Body.Close()); err != nil || e.Reason != cluster.CodeNotMaster || e.Unsure != want {
			t.Errorf("%+v, %v", e, err)
		}
	}
}

func TestOnMasterSendsNoPrivateKey(t *testing.T) {
	s := newSite(t)
	must := func(err error) {
		if t.Helper(); err != nil {
			t.Fatal(err)
		}
	}
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	der, err := x509.MarshalPKCS8PrivateKey(key)
	must(err)
	openSSH, err := ssh.MarshalPrivateKey(key, "")
	must(err)
	identity, err := age.GenerateX25519Identity()
	must(err)
	pgp := keytest.NewPGP(t, "alice", 4, time.Now())
	block, err := armor.Decode(strings.NewReader(pgp.Private()))
	must(err)
	packets, err := io.ReadAll(block.Body)
	must(err)
	for name, text := range map[string]string{
		"PEM": string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})), "DER": string(der),
		"OpenSSH": string(pem.EncodeToMemory(openSSH)), "age": identity.String(), "OpenPGP": pgp.Private(), "packets": string(packets),
		"UTF-16": "\xff\xfe" + strings.Join(strings.Split(identity.String(), ""), "\x00") + "\x00",
	} {
		for _, command := range []string{"secret set a --on-master", "file set a --exact --via=node1.lab.test"} {
			if r := s.nodes[1].given(text, Cluster, strings.Fields(command)...); r.code != ExitFailed || !strings.Contains(r.err, "holds a private key") {
				t.Errorf("%s, %s: %+v", name, command, r)
			}
		}
	}
	s.nodes[1].fail(ExitFailed, "holds a private key", Cluster, "grants", "apply", "--on-master", file(t, "# "+identity.String()))
	s.nodes[1].fail(ExitFailed, "holds a private key", Cluster, "add-tags", "--on-master", identity.String())
	if s.readLogins() != "" {
		t.Errorf("logins: %s", s.readLogins())
	}
	for _, text := range []string{pgp.Public(), identity.Recipient().String(), `secret = "age-secret-key-prod"`, "\x95\xff binary"} {
		if recipients.HoldsPrivateKey([]byte(text)) {
			t.Errorf("%q counts as a private key", text)
		}
	}
}
