package cli

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/state"
	"rolekey/rpc"
	"rolekey/tools/cli/services"
)

const twoGrants = `# tokens
[grant.hosts]
to = ["node:node2"]
file = "hosts"
[grant.token]
to = ["all"]
secret = "token"
`

// granting is the master of three nodes at the level of grants. All jobs succeed.
func granting(t *testing.T) *machine {
	t.Helper()
	t.Setenv("TMPDIR", t.TempDir())
	m := master(t, 3)
	m.ends(succeeds("null"))
	return m
}

// given runs a command with a text on standard input.
func (m *machine) given(in string, p Program, args ...string) result {
	m.t.Helper()
	var stdout, stderr bytes.Buffer
	code := m.runAs(func(a *app) { a.run.Notes, a.run.In = a.run.Err, iotest.OneByteReader(strings.NewReader(in)) }, &stdout, &stderr, p, args...)
	return result{code, stdout.String(), stderr.String()}
}

func file(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func (m *machine) text() string {
	m.t.Helper()
	s, err := m.b.State()
	if err != nil {
		m.t.Fatal(err)
	}
	return s.GrantsText()
}

func (m *machine) value(kind, name string) string {
	m.t.Helper()
	s, err := m.b.State()
	if err != nil {
		m.t.Fatal(err)
	}
	v := s.Grants.Value(kind, name)
	if v == nil {
		return ""
	}
	return string(v.Content.Reveal()[grants.SaltSize:])
}

func TestGrantsApply(t *testing.T) {
	m := granting(t)
	path := file(t, twoGrants)
	dry := m.run(Cluster, "grants", "apply", "--dry-run", path)
	if !strings.Contains(dry.out, "node2.lab.test +hosts +token") || !strings.Contains(dry.err, "gnt-cluster secret set token") || m.text() != "" {
		t.Errorf("dry run: %+v, and the text is %q", dry, m.text())
	}
	if r := m.run(Cluster, "grants", "apply", "--dry-run", "--no-headers", "--separator=|", "-o", "node,added", path); !strings.HasPrefix(r.out, "node1.lab.test|") || !strings.Contains(r.out, "node2.lab.test|hosts,token\n") {
		t.Errorf("%+v", r)
	}
	if r := m.run(Cluster, "grants", "apply", "-o", "colour", path); r.code != ExitUnknownField || m.text() != "" {
		t.Errorf("unknown field: %+v, and the text is %q", r, m.text())
	}
	r := m.run(Cluster, "grants", "apply", path)
	if r.code != 0 || r.out != dry.out || m.text() != twoGrants {
		t.Errorf("%+v, and the text is %q", r, m.text())
	}
	if got := m.want(Cluster, "grants", "show"); got != twoGrants {
		t.Errorf("show: %q", got)
	}
	if r := m.given("[grant.token]\nto = [\"all\"]\nsecret = \"other\"\n", Cluster, "grants", "apply", "-"); !strings.Contains(r.out, "node2.lab.test -hosts ~token") {
		t.Errorf("%+v", r)
	}
	var plan services.GrantsChanged
	m.wantJSON(&plan, Cluster, "grants", "apply", "--json", path)
	if plan.Job == 0 || len(plan.Nodes) != 3 || plan.Unreachable == nil {
		t.Errorf("%+v", plan)
	}
	m.fail(ExitFailed, path+"x", Cluster, "grants", "apply", path+"x")
	wrong := file(t, "[grant.a]\n\ntoo = [\"all\"]\n")
	m.fail(ExitFailed, wrong+":3: ", Cluster, "grants", "apply", wrong)
	if r := m.given("x = 1\n", Cluster, "grants", "apply", "-"); !strings.HasPrefix(r.err, "standard input:1: ") {
		t.Errorf("%+v", r)
	}
}

func TestGrantsPending(t *testing.T) {
	m := granting(t)
	late := succeeds("null")
	late.Unreachable = &[]state.Unreachable{{Node: "node3.lab.test", GrantsUntil: new(m.b.Now())}}
	m.ends(late)
	r := m.run(Cluster, "grants", "apply", file(t, twoGrants))
	if r.code != ExitPending || !strings.Contains(r.err, "node3.lab.test: it does not answer; its certificates for services expire at 2026") {
		t.Errorf("%+v", r)
	}
}

// TestGrantsWithoutJob: if no job waits for the nodes, the command does not say that they follow.
func TestGrantsWithoutJob(t *testing.T) {
	m := granting(t)
	m.b.SubmitErr, m.b.OnRefuse = cluster.Errorf(cluster.CodeQueueDrained, "the queue is drained"), func() {}
	path := file(t, twoGrants)
	m.want(Cluster, "grants", "apply", "--dry-run", path)
	if r := m.run(Cluster, "grants", "apply", path); r.code != ExitPending || !strings.Contains(r.err, "no job waits until the nodes have it: the queue is drained") {
		t.Errorf("%+v", r)
	}
}

func TestGrantsEdit(t *testing.T) {
	m := granting(t)
	left := func() []string {
		list, err := filepath.Glob(filepath.Join(os.Getenv("TMPDIR"), "grants-*", "grants.toml"))
		if err != nil {
			t.Fatal(err)
		}
		return list
	}
	t.Setenv("VISUAL", "")
	t.Setenv("EDITOR", "true")
	if r := m.given("", Cluster, "grants", "edit"); r.code != 0 || !strings.Contains(r.out, "not changed") || len(left()) > 0 {
		t.Errorf("unchanged: %+v, %q", r, left())
	}
	// The first attempt has an error, which the second one corrects.
	t.Setenv("EDITOR", "f() { if grep -q secret.*wrong \"$1\"; then sed -i 's/secret.*/secret = \"token\"/' \"$1\"; else printf '[grant.a]\\nto = [\"all\"]\\nsecrets = \"wrong\"\\n' >\"$1\"; fi; }; f")
	r := m.given("n\n", Cluster, "grants", "edit")
	if r.code != ExitFailed || !strings.Contains(r.err, "grants.toml:3: ") || len(left()) != 1 || !strings.Contains(r.err, left()[0]) || m.text() != "" {
		t.Fatalf("given up: %+v, %q", r, left())
	}
	if err := os.RemoveAll(filepath.Dir(left()[0])); err != nil {
		t.Fatal(err)
	}
	r = m.given("y\nn\n", Cluster, "grants", "edit")
	if r.code != ExitDeclined || !strings.Contains(r.out, "node1.lab.test +a") || len(left()) != 1 || m.text() != "" {
		t.Fatalf("declined: %+v, %q", r, left())
	}
	if err := os.RemoveAll(filepath.Dir(left()[0])); err != nil {
		t.Fatal(err)
	}
	r = m.given("y\ny\n", Cluster, "grants", "edit")
	if r.code != 0 || !strings.Contains(m.text(), `secret = "token"`) || len(left()) > 0 {
		t.Errorf("%+v, %q, %q", r, m.text(), left())
	}
	t.Setenv("EDITOR", "false")
	if r := m.given("", Cluster, "grants", "edit"); r.code != ExitFailed || !strings.Contains(r.err, "The editor false has failed") || len(left()) > 0 {
		t.Errorf("%+v, %q", r, left())
	}
}

// TestGrantsEditAsksFirst: nobody edits a text that the cluster will refuse in any case.
func TestGrantsEditAsksFirst(t *testing.T) {
	m := master(t, 2)
	mark := filepath.Join(t.TempDir(), "edited")
	t.Setenv("VISUAL", "touch "+mark+"; true")
	m.b.Fail(nil, &cluster.Error{Code: cluster.CodeNotMaster, Node: "node2.lab.test"})
	m.fail(ExitNotMaster, "", Cluster, "grants", "edit")
	if _, err := os.Lstat(mark); err == nil {
		t.Error("the editor was opened")
	}
}

// TestGrantsEditLosesNothing: if somebody else was faster, both texts remain.
func TestGrantsEditLosesNothing(t *testing.T) {
	m := granting(t)
	m.want(Cluster, "grants", "apply", file(t, twoGrants))
	others := twoGrants + "# by somebody else\n"
	t.Setenv("VISUAL", "f() { echo '# mine' >>\"$1\"; touch "+m.at.Root+"/edited; }; f")
	answers := readerFunc(func(p []byte) (int, error) {
		s, err := m.b.State()
		if err != nil {
			return 0, err
		}
		m.b.Do(state.KindGrants, state.GrantsChange{Text: others, Config: s.Grants.Config, Was: cluster.DigestOf([]byte(s.GrantsText()))})
		return copy(p, "y\n"), nil
	})
	var stdout, stderr bytes.Buffer
	code := m.runAs(func(a *app) { a.run.In = answers }, &stdout, &stderr, Cluster, "grants", "edit")
	if code != ExitFailed || !strings.Contains(stderr.String(), "Somebody else changed the grants") || m.text() != others {
		t.Errorf("exit code %d: %s; the text is %q", code, &stderr, m.text())
	}
	_, rest, _ := strings.Cut(stderr.String(), "gnt-cluster grants show | diff ")
	path, _, _ := strings.Cut(rest, " ")
	if text, err := os.ReadFile(path); err != nil || !strings.HasSuffix(string(text), "# mine\n") {
		t.Errorf("%v: %s", err, &stderr)
	}
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

// TestEmptyDescription: a pipe whose first command failed takes nothing away.
func TestEmptyDescription(t *testing.T) {
	m := granting(t)
	m.want(Cluster, "grants", "apply", file(t, twoGrants))
	m.fail(ExitFailed, "there is no text", Cluster, "grants", "apply", file(t, "\n"))
	if got := m.want(Cluster, "grants", "show"); got != twoGrants {
		t.Errorf("left: %q", got)
	}
	m.want(Cluster, "grants", "apply", file(t, "# none\n"))
}

func TestGrantsAllowRestart(t *testing.T) {
	m, report := newUnitsMachine(t)
	if r := m.given("", Cluster, "grants", "allow-restart", "etcd"); r.code != 0 || !strings.Contains(r.err, "Nothing is changed") {
		t.Errorf("%+v", r)
	}
	for i := 1; i <= 2; i++ {
		report(i, rpc.ServiceReport{State: rpc.ServiceActive}, rpc.UnitReport{Unit: "etcd.service", Pending: true, Restart: true})
	}
	report(3, rpc.ServiceReport{State: rpc.ServiceStopped})
	for _, c := range [][2]string{
		{"--dry-run", "etcd.service would restart on node1.lab.test, node2.lab.test, one at a time, although:\n  the unit is down on node3.lab.test\n"},
		{"--dry-run=false", "etcd.service restarts on node1"},
		{"--json", `"ignored"`},
	} {
		r := m.given("", Cluster, "grants", "allow-restart", "etcd", c[0])
		st, err := m.b.State()
		if err != nil || r.code != 0 || !strings.Contains(r.out, c[1]) || (len(st.Restarts) == 0) != (c[0] == "--dry-run") {
			t.Errorf("%s: %+v, %v", c[0], r, err)
		}
	}
	m.fail(ExitFailed, "no grant restarts", Cluster, "grants", "allow-restart", "sshd")
}
