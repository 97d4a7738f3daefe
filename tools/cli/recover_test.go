package cli

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestG6RecoverTellsNoKey: errors do not contain the input, because it may be a secret in the
// wrong place.
func TestG6RecoverTellsNoKey(t *testing.T) {
	path := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(path, []byte("AGE-SECRET-KEY-1SECRETSECRET\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{
		{"recover"},
		{"recover", "--recovery-key", "-", "--identity", path},
		{"recover", "--recovery-key", "-", "--identity", "-", "--yes-do-it"},
		{"recover", "--recovery-key", path, "--identity", path},
		{"recover", "--recovery-key", path + ".none"},
	} {
		var out, err bytes.Buffer
		code := Run(t.Context(), Cluster, append([]string{"--root", t.TempDir()}, args...), &out, &err)
		if code != ExitFailed || out.Len() > 0 || err.Len() == 0 || strings.Contains(err.String(), "SECRET") {
			t.Errorf("%v: exit code %d: %s%s", args, code, out.String(), err.String())
		}
	}
}
