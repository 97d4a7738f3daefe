package install

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"rolekey/internal/testing/checkout"
)

func TestAPICheckFailsWithoutHistory(t *testing.T) {
	checkout.DisableTestCache()
	cmd := exec.Command("./apidiff.sh", "/bin/true")
	cmd.Env = append(os.Environ(), "GIT_DIR="+t.TempDir())
	if out, err := cmd.CombinedOutput(); err == nil || !strings.Contains(string(out), "git fetch --unshallow") {
		t.Errorf("want a failure that says how to get the history: %v\n%s", err, out)
	}
}
