package cli

import (
	"context"
	"io"
	"strings"
	"testing"

	"golang.org/x/crypto/bcrypt"

	"rolekey/cluster"
	"rolekey/masterd/rapi"
	"rolekey/masterd/rapi/rapitest"
	"rolekey/masterd/state"
	"rolekey/tests/harness/suite"
	"rolekey/tools/cli/clitest"
)

func rapiMaster(t *testing.T, nodes int) *machine {
	m := master(t, nodes)
	return m
}

func TestRAPIUsers(t *testing.T) {
	m := rapiMaster(t, 2)
	pw := m.file("pw", "a good password\nand more\n")
	m.want(Cluster, "rapi-user", "add", "amy", "--permission", "write", "--password-file", pw)
	m.fail(ExitFailed, "the remote API already has a user amy", Cluster, "rapi-user", "add", "amy", "--password-file", pw)
	m.fail(ExitFailed, "at least 8", Cluster, "rapi-user", "add", "bob", "--password-file", m.file("pw", "short\n"))
	m.fail(ExitFailed, "read, write or admin", Cluster, "rapi-user", "add", "bob", "--permission", "root", "--password-file", pw)
	m.want(Cluster, "rapi-user", "passwd", "amy", "--permission", "read")
	if out := m.want(Cluster, "rapi-user", "list", "--no-headers", "-o", "name,permission"); strings.Join(strings.Fields(out), " ") != "amy read" {
		t.Errorf("list: %q", out)
	}
	m.fail(ExitFailed, "line 2", Cluster, "rapi-user", "import", m.file("users", "zoe secretpassword write\nbad {crypt}xx\n# note\n"))
	r := m.run(Cluster, "rapi-user", "import", m.file("users", "zoe {cleartext}secretpassword write\njoe {HA1}0123456789abcdef0123456789ABCDEF read\n"))
	if r.code != ExitOK || !strings.Contains(r.err, "2 users") || strings.Contains(r.err, "secret") {
		t.Errorf("import: %+v", r)
	}
	m.want(Cluster, "rapi-user", "remove", "amy")
	m.fail(ExitFailed, "there is no user amy", Cluster, "rapi-user", "remove", "amy")
}

// TestFarFlags: the command refuses invalid combinations before it sends anything.
func TestFarFlags(t *testing.T) {
	m := rapiMaster(t, 2)
	dir := t.TempDir()
	t.Setenv("XDG_CONFIG_HOME", dir)
	m.fail(ExitFailed, "--rapi needs --cert", Node, "--rapi", "https://node1:5080", "list")
	m.fail(ExitFailed, "work only with --rapi", Node, "--cert", "x", "list")
	m.fail(ExitFailed, "want https://", Node, "--rapi", "http://node1:5080", "--cert", "x", "--key", "y", "list")
	m.fail(ExitFailed, "Give either --rapi or --profile", Node, "--rapi", "https://node1", "--profile", "lab", "list")
	m.fail(ExitFailed, "lab.toml", Node, "--profile", "lab", "list")
	m.fail(ExitFailed, "want a name", Node, "--profile", "../lab", "list")
	m.fail(ExitFailed, "contains no certificate request", Cluster, "admin", "add", "alice", "--csr", m.file("csr", "x"))
}

func (m *machine) file(name, text string) string {
	m.t.Helper()
	return clitest.WriteFile(m.t, name, text)
}

// rapiUser returns a user, and checks that the user has this password.
func (m *machine) rapiUser(name, password string) *state.RAPIUser {
	m.t.Helper()
	s, err := m.b.State()
	if err != nil {
		m.t.Fatal(err)
	}
	u := s.RAPI.User(name)
	if u == nil {
		m.t.Fatalf("there is no user %s", name)
	}
	if err := bcrypt.CompareHashAndPassword(u.Hash.Reveal(), []byte(password)); err != nil {
		m.t.Errorf("%s does not log in with %q: %v", name, password, err)
	}
	return u
}

func TestPasswordFiles(t *testing.T) {
	suite.Require(t, suite.Slow)
	m := rapiMaster(t, 1)
	m.want(Cluster, "rapi-user", "add", "jack", "--password-file", m.file("pw", "another one\n"))
	set := func(text string) result {
		return m.run(Cluster, "rapi-user", "passwd", "jack", "--password-file", m.file("pw", text))
	}
	files := clitest.EncodeAsEditors("gr\u00fc\u00dfe 12\n")
	files["comment"] = "# of jack\ngr\u00fc\u00dfe 12\n"
	for form, text := range files {
		if r := set(text); r.code != ExitOK || r.err != "" {
			t.Errorf("%s: %+v", form, r)
		}
		m.rapiUser("jack", "gr\u00fc\u00dfe 12")
	}
	for text, password := range map[string]string{"#no comment\n": "#no comment", "# no comment\n": "# no comment", " has blanks \n": " has blanks "} {
		if r := set(text); r.code != ExitOK || strings.Contains(r.err, "blank") != (password[0] == ' ') {
			t.Errorf("%q: %+v", text, r)
		}
		m.rapiUser("jack", password)
	}
	for text, says := range map[string]string{"#comment?\npassword\n": "begins with #", "gr\xfc\xdfe 1234\n": "UTF-8", "\n": "at least 8"} {
		if r := set(text); r.code != ExitFailed || !strings.Contains(r.err, says) {
			t.Errorf("%q: %+v", text, r)
		}
	}
}

// TestImportedUsers imports a file with everything that Ganeti allows.
func TestImportedUsers(t *testing.T) {
	suite.Require(t, suite.Slow)
	suite.AvoidRaceDetector(t)
	const users = "# looks only\njack abc123\nfred\t{cleartext}foo555 \n\n  zoe  long-enough  read, write\n"
	m := rapiMaster(t, 1)
	for form, text := range clitest.EncodeAsEditors(users) {
		r := m.run(Cluster, "rapi-user", "import", m.file("users", text))
		if r.code != ExitOK || strings.Count(r.err, "less than 8") != 2 || strings.Contains(r.err, "abc123") {
			t.Errorf("%s: %+v", form, r)
		}
		m.rapiUser("jack", "abc123")
		m.rapiUser("fred", "foo555")
		if u := m.rapiUser("zoe", "long-enough"); u.Permission != "write" {
			t.Errorf("%s: zoe may %s", form, u.Permission)
		}
		for _, name := range []string{"jack", "fred", "zoe"} {
			m.want(Cluster, "rapi-user", "remove", name)
		}
	}
	if r := m.run(Cluster, "rapi-user", "import", m.file("users", "# nobody yet\n")); r.code != ExitOK || !strings.Contains(r.err, "lists no users") {
		t.Errorf("no users: %+v", r)
	}
	m.fail(ExitFailed, "line 1: want only the options read and write", Cluster, "rapi-user", "import", m.file("users", "amy password read,admin\n"))
}

// TestImportChecksTheLimitFirst: no user is imported if not all fit.
func TestImportChecksTheLimitFirst(t *testing.T) {
	m := rapiMaster(t, 1)
	m.want(Cluster, "rapi-user", "import", m.file("users", clitest.ListUsers("old", 1)))
	m.fail(ExitFailed, "more than 1000 users", Cluster, "rapi-user", "import", m.file("users", clitest.ListUsers("new", state.MaxRAPIUsers+1)))
	m.fail(ExitFailed, "would have 1001 users", Cluster, "rapi-user", "import", m.file("users", clitest.ListUsers("new", state.MaxRAPIUsers)))
	if got := m.want(Cluster, "rapi-user", "list", "--no-headers", "-o", "name"); got != "old0\n" {
		t.Errorf("users: %q", got)
	}
}

func TestUsersThatDifferInCase(t *testing.T) {
	m := rapiMaster(t, 1)
	m.want(Cluster, "rapi-user", "import", m.file("users", "bob long-enough"))
	for _, args := range [][]string{{"add", "Bob", "--password-file", m.file("password", "long-enough")}, {"import", m.file("users", "Bob long-enough")}} {
		if r := m.script(Cluster, append([]string{"rapi-user"}, args...)...); r.code != ExitOK || strings.Count(r.err, "are two users") != 1 {
			t.Errorf("%s: %+v", args[0], r)
		}
	}
}

func TestImportRefusesMalformedLines(t *testing.T) {
	m := rapiMaster(t, 1)
	for _, line := range []string{
		"alice:secret123", "alice:secret123 write", "secret123", "secret123 alice admin", "alice=secret123 read admin", "alice {secret123}x",
		"alice,secret123 {HA1}0", "secret123 a\nsecret123 b", "ä=secret123 write", "a/b secret123", ". secret123", ".. secret123",
	} {
		r := m.run(Cluster, "rapi-user", "import", m.file("users", "bob long-enough\n"+line))
		if r.code != ExitFailed || !strings.Contains(r.err, "Nothing was changed") || strings.Contains(r.out+r.err, "secret123") {
			t.Errorf("%q: %+v", line, r)
		}
	}
	if got := m.want(Cluster, "rapi-user", "list", "--no-headers"); got != "" {
		t.Errorf("users: %q", got)
	}
}

// disturbedBackend calls disturb before each change, with the number of the change.
type disturbedBackend struct {
	*rapitest.Backend
	changes int
	disturb func(change int) error
}

func (b *disturbedBackend) Change(ctx context.Context, kind string, body any, actor, request string) error {
	b.changes++
	if err := b.disturb(b.changes); err != nil {
		return err
	}
	return b.Backend.Change(ctx, kind, body, actor, request)
}

// TestImportIsAllOrNothing disturbs the import after its first new user.
func TestImportIsAllOrNothing(t *testing.T) {
	suite.Require(t, suite.Slow)
	for name, c := range map[string]struct {
		code        cluster.Code // of the master; empty: a signal
		users, says string
	}{
		"signal":     {"", "new1 write new2 write old write", ""},
		"election":   {cluster.CodeNoQuorum, "new1 write new2 write old write", ""},
		"refusal":    {cluster.CodeConflict, "old read", "Nothing was changed"},
		"new master": {cluster.CodeNotMaster, "new1 write old read", "imported: 2, perhaps 3"},
	} {
		ctx, interrupt := context.WithCancel(t.Context())
		defer interrupt()
		m := newMachine(t)
		m.b = rapitest.New(t, 1)
		m.b.Do(state.KindFeatureLevel, state.FeatureLevel{Level: cluster.FeatureLevel})
		rapitest.ServeUnix(t, m.at.MasterdSock(), rapi.New(&disturbedBackend{Backend: m.b, disturb: func(change int) error {
			if change != 3 {
				return nil
			}
			if c.code == "" {
				interrupt()
				return nil
			}
			refusal := &cluster.Error{Code: c.code, Message: "refused", Node: "node2"}
			if c.code == cluster.CodeNotMaster {
				m.b.Fail(nil, refusal)
			}
			return refusal
		}}, m.b.Now))
		m.want(Cluster, "rapi-user", "import", m.file("users", "old long-enough"))
		var said strings.Builder
		file := m.file("users", "old long-enough write\nnew1 long-enough write\nnew2 long-enough write")
		code := Run(ctx, Cluster, []string{"--root", m.at.Root, "rapi-user", "import", file}, io.Discard, &said)
		m.b.Fail(nil, nil)
		got := strings.Join(strings.Fields(m.want(Cluster, "rapi-user", "list", "--no-headers", "-o", "name,permission")), " ")
		if got != c.users || (code == ExitOK) != (c.says == "") || !strings.Contains(said.String(), c.says) {
			t.Errorf("%s: exit code %d, users %q\n%s", name, code, got, &said)
		}
	}
}
