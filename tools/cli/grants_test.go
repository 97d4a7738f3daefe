package cli

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
	"rolekey/tools/internal/cli/services"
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
	m.b.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelGrants})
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
	m.fail(ExitFailed, "", Cluster, "grants", "edit")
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

func TestSecretSet(t *testing.T) {
	m := granting(t)
	for in, want := range map[string]string{"abc\n": "abc", "abc\r\n": "abc", " a\n\n": " a\n", "\x00\x01": "\x00\x01"} {
		if r := m.given(in, Cluster, "secret", "set", "token"); r.code != 0 || m.value(state.ValueSecret, "token") != want || r.out != "" {
			t.Errorf("%q: %+v, stored %q", in, r, m.value(state.ValueSecret, "token"))
		}
	}
	if r := m.given("abc\n", Cluster, "secret", "set", "--exact", "token"); r.code != 0 || m.value(state.ValueSecret, "token") != "abc\n" {
		t.Errorf("%+v", r)
	}
	for in, says := range map[string]string{"": "empty", "\n": "empty", "\ufeffabc": "byte order mark", strings.Repeat("hunter7", 10000): "more than 65536 bytes"} {
		if r := m.given(in, Cluster, "secret", "set", "token"); r.code != ExitFailed || !strings.Contains(r.err, says) || strings.Contains(r.err, "hunter7") {
			t.Errorf("%.20q: %+v", in, r)
		}
	}
	for _, args := range [][]string{{"token", "hunter7"}, {"token", "\u2014hunter7"}} {
		if r := m.run(Cluster, append([]string{"secret", "set"}, args...)...); r.code != ExitFailed || strings.Contains(r.err, "hunter7") || !strings.Contains(r.err, "no argument") {
			t.Errorf("%q: %+v", args, r)
		}
	}
	if m.value(state.ValueSecret, "token") != "abc\n" {
		t.Error("a refused secret was stored")
	}
	if out := m.want(Cluster, "secret", "list", "--no-headers", "-o", "name,size,used_by"); out != "token 4 -\n" {
		t.Errorf("list: %q", out)
	}
	m.want(Cluster, "grants", "apply", file(t, twoGrants))
	m.fail(ExitFailed, "in use by these grants: token", Cluster, "secret", "remove", "token")
	m.fail(ExitFailed, "there is no secret", Cluster, "secret", "remove", "nosuch")
}

func TestFileSet(t *testing.T) {
	m := granting(t)
	m.want(Cluster, "file", "set", "hosts", file(t, "\ufeff{name}\r\nb\r\n"))
	if got := m.want(Cluster, "file", "show", "hosts"); got != "{name}\nb\n" {
		t.Errorf("%q", got)
	}
	if r := m.given("x\r\n", Cluster, "file", "set", "--exact", "hosts"); r.code != 0 || m.value(state.ValueFile, "hosts") != "x\r\n" {
		t.Errorf("%+v", r)
	}
	var list []wire.GrantValue
	m.wantJSON(&list, Cluster, "file", "list", "--json")
	if len(list) != 1 || list[0].Name != "hosts" || list[0].Size != 3 {
		t.Errorf("%+v", list)
	}
	m.want(Cluster, "file", "remove", "hosts")
	m.fail(ExitFailed, "there is no file", Cluster, "file", "show", "hosts")
}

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

// TestGrantsStatusNamesMissingNode, as after a rename.
func TestGrantsStatusNamesMissingNode(t *testing.T) {
	m := granting(t)
	m.want(Cluster, "grants", "apply", file(t, "[grant.token]\nto = [\"node:former.lab.test\"]\nsecret = \"token\"\n"))
	const want = "grant token is for node:former.lab.test, and no node has that name"
	if r := m.run(Cluster, "grants", "status"); !strings.Contains(r.err, want) {
		t.Errorf("%+v", r)
	}
	if r := m.run(Cluster, "grants", "status", "--json"); !strings.Contains(r.out, want) {
		t.Errorf("%+v", r)
	}
}

func TestGrantsStatus(t *testing.T) {
	m := granting(t)
	m.want(Cluster, "grants", "apply", file(t, twoGrants))
	s, err := m.b.State()
	if err != nil {
		t.Fatal(err)
	}
	m.b.Services = map[cluster.NodeID]rpc.GrantsReport{}
	for i := 1; i <= 2; i++ {
		m.b.Services[statetest.ID(i)] = rpc.GrantsReport{
			List: s.Roster().Node(statetest.ID(i)).Grants, Grants: []rpc.GrantReport{{Name: "hosts"}, {Name: "token", Ends: m.b.Now().Add(time.Hour)}},
			Units: []rpc.UnitReport{{Unit: "app.service", Since: m.b.Now(), Problem: "it is masked"}}[:i-1],
		}
	}
	r := m.run(Cluster, "grants", "status")
	var cells [][]string
	for line := range strings.Lines(r.out) {
		cells = append(cells, strings.Fields(line)[:3])
	}
	want := []string{"node1.lab.test token ok", "node1.lab.test hosts outdated", "node2.lab.test hosts ok", "node2.lab.test token ok", "node2.lab.test app.service reload", "node3.lab.test - unknown"}
	for i, w := range want {
		if len(cells) != len(want)+1 || !slices.Equal(cells[i+1], strings.Fields(w)) {
			t.Fatalf("want %q:\n%s", w, r.out)
		}
	}
	if r := m.run(Cluster, "grants", "status", "--no-headers", "--separator=|", "-o", "grant,status,not_after"); !strings.HasPrefix(r.out, "token|ok|20") || !strings.Contains(r.out, "\nhosts|outdated|-\n") {
		t.Errorf("%+v", r)
	}
	if r.code != ExitFailed || !strings.Contains(r.err, "3 node(s)") {
		t.Errorf("%+v", r)
	}
	m.b.Services[statetest.ID(1)] = rpc.GrantsReport{List: s.Roster().Node(statetest.ID(1)).Grants, Grants: []rpc.GrantReport{{Name: "token"}}}
	m.want(Cluster, "grants", "status", "node1")
	m.b.Services[statetest.ID(1)] = rpc.GrantsReport{
		List: s.Roster().Node(statetest.ID(1)).Grants, Grants: []rpc.GrantReport{{Name: "token"}},
		Units: []rpc.UnitReport{{Unit: "app.service", Problem: "this machine does not run systemd", Manual: true}},
	}
	m.want(Cluster, "grants", "status", "node1")
	m.fail(ExitFailed, "not known", Cluster, "grants", "confirm", "nosuch")
	m.want(Cluster, "grants", "confirm")
	for dry, option := range map[bool]string{true: "--dry-run", false: "--yes-do-it"} {
		if r := m.run(Cluster, "grants", "confirm", option); strings.Contains(r.err, "dry run: nothing was changed") != dry {
			t.Errorf("%s: %+v", option, r)
		}
	}
}

// TestStrangeValueNames: a name that cannot be is refused as such, before anything is read.
func TestStrangeValueNames(t *testing.T) {
	m := master(t, 1)
	for _, args := range [][]string{{"secret", "set", "../x"}, {"secret", "remove", "a/b"}, {"file", "set", ".."}, {"file", "show", "A"}} {
		m.fail(ExitFailed, "name \""+args[2]+"\"", Cluster, args...)
	}
}
