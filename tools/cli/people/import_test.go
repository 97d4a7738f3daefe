package people

import (
	"context"
	"io"
	"strings"
	"testing"

	"rolekey/internal/input/rapiusers"
	"rolekey/masterd/state"
	"rolekey/tools/cli/clitest"
	"rolekey/tools/cli/core"
)

// TestImportIsInterrupted: a signal ends the hashing at the next user.
func TestImportIsInterrupted(t *testing.T) {
	users, _, _ := rapiusers.ReadLines([]byte(clitest.ListUsers("user", state.MaxRAPIUsers)))
	ctx, interrupt := context.WithCancel(t.Context())
	interrupt()
	hashes, err := hashPasswords(ctx, &core.App{Notes: io.Discard}, users)
	if len(users) != state.MaxRAPIUsers || hashes != nil || err == nil || !strings.Contains(err.Error(), "nothing was changed") {
		t.Errorf("%d hashes for %d users: %v", len(hashes), len(users), err)
	}
}
