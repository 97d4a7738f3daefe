package noded

import (
	"bytes"
	"strings"
	"testing"
)

func TestSecondTokenFileIsRefused(t *testing.T) {
	var out bytes.Buffer
	args := []string{"--root", t.TempDir(), "join", "--token-file", "a", "--token-file", "b"}
	if code := run(t.Context(), args, streams{strings.NewReader(""), &out, &out}); code != exitFailed || !strings.Contains(out.String(), "more than once") {
		t.Errorf("exit code %d: %s", code, &out)
	}
}
