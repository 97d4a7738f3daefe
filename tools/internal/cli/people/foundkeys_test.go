package people

import (
	"strings"
	"testing"

	"rolekey/candmap"
)

// TestGuessName: every guessed name is one that an administrator can have.
func TestGuessName(t *testing.T) {
	for comment, want := range map[string]string{
		"alice@laptop": "alice", "root@backup": "root@backup", "Alice Smith": "Alice", "": "key-abc-efgh", "-rf": "rf", "@": "key-abc-efgh",
		"$(reboot)": "reboot-", "é'x": "x", strings.Repeat("x", 200): strings.Repeat("x", 64),
	} {
		got := guessName(comment, "SHA256:abc/efghijk")
		if err := candmap.CheckPersonName(got); got != want || err != nil {
			t.Errorf("%q: %q, want %q; %v", comment, got, want, err)
		}
	}
}
