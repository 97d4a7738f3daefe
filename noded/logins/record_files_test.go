package logins

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"go.uber.org/zap"
)

// TestEmptyRecordSkipsNoLogin: after a power failure, the logins before noded's start are audited, too.
func TestEmptyRecordSkipsNoLogin(t *testing.T) {
	r := &record{path: filepath.Join(t.TempDir(), "logins.json"), log: zap.NewNop()}
	if err := os.WriteFile(r.path, nil, 0o600); err != nil {
		t.Fatal(err)
	}

	r.load()
	r.beginAudit(time.Minute)
	if r.data.Audited != 0 {
		t.Errorf("the audit begins %v after the boot, want 0", r.data.Audited)
	}
}
