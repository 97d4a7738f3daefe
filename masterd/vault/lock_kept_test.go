package vault

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"rolekey/seal"
)

// TestKeyAtStartOfLongFile: the administrator supplies the credential, and further lines in it must not
// keep the candidate locked.
func TestKeyAtStartOfLongFile(t *testing.T) {
	key := seal.NewLockKey()
	path := filepath.Join(t.TempDir(), "credential")
	text := append(formatKeys(thisNode, []seal.LockKey{key}), bytes.Repeat([]byte("#\n"), maxKept)...)
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
	if keys := readKeys(thisNode, path); len(keys) != 1 || keys[0].ID() != key.ID() {
		t.Errorf("got %d keys, want the one in the first line", len(keys))
	}
}
