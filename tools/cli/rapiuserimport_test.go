package cli

import (
	"strings"
	"testing"

	"rolekey/masterd/state"
	"rolekey/tools/internal/cli/clitest"
)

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
