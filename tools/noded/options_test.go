package noded

import (
	"bytes"
	"strings"
	"testing"

	"rolekey/tools/console"
)

func TestSecondTokenFileIsRefused(t *testing.T) {
	var out bytes.Buffer
	args := []string{"--root", t.TempDir(), "join", "--token-file", "a", "--token-file", "b"}
	if code := run(t.Context(), args, console.Streams{In: strings.NewReader(""), Out: &out, Err: &out}); code != console.ExitFailed || !strings.Contains(out.String(), "more than once") {
		t.Errorf("exit code %d: %s", code, &out)
	}
}
