package cli

import (
	"strings"
	"testing"

	"golang.org/x/crypto/bcrypt"

	"rolekey/internal/testing/suite"
	"rolekey/masterd/state"
	"rolekey/tools/internal/cli/clitest"
)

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
