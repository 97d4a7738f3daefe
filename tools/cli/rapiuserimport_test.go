package cli

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"

	"rolekey/internal/input/rapiusers"
	"rolekey/masterd/state"
)

// listUsers returns a users file.
func listUsers(prefix string, n int) string {
	var text strings.Builder
	for i := range n {
		fmt.Fprintf(&text, "%s%d long-enough\n", prefix, i)
	}
	return text.String()
}

// TestImportChecksTheLimitFirst: no user is imported if not all fit.
func TestImportChecksTheLimitFirst(t *testing.T) {
	m := rapiMaster(t, 1)
	m.want(Cluster, "rapi-user", "import", m.file("users", listUsers("old", 1)))
	m.fail(ExitFailed, "more than 1000 users", Cluster, "rapi-user", "import", m.file("users", listUsers("new", state.MaxRAPIUsers+1)))
	m.fail(ExitFailed, "would have 1001 users", Cluster, "rapi-user", "import", m.file("users", listUsers("new", state.MaxRAPIUsers)))
	if got := m.want(Cluster, "rapi-user", "list", "--no-headers", "-o", "name"); got != "old0\n" {
		t.Errorf("users: %q", got)
	}
}

// TestImportIsInterrupted: a signal ends the hashing at the next user.
func TestImportIsInterrupted(t *testing.T) {
	users, _, _ := rapiusers.ReadLines([]byte(listUsers("user", state.MaxRAPIUsers)))
	ctx, interrupt := context.WithCancel(t.Context())
	interrupt()
	hashes, err := (&app{notes: io.Discard}).hashPasswords(ctx, users)
	if len(users) != state.MaxRAPIUsers || hashes != nil || err == nil || !strings.Contains(err.Error(), "nothing was changed") {
		t.Errorf("%d hashes for %d users: %v", len(hashes), len(users), err)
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
