package logins

import (
	"os"
	"testing"
	"time"
)

// patience is how long a test waits for what must happen.
const patience = 90 * time.Second

func write(t *testing.T, path string, b []byte) {
	t.Helper()
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}
}
