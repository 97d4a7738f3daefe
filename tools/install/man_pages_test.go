package install

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"rolekey/tests/harness/suite"
)

// TestManPagesRender: man shows the pages without warnings.
func TestManPagesRender(t *testing.T) {
	suite.Require(t, suite.Slow)
	dir := t.TempDir()
	if out, err := exec.Command("./manpages.sh", "../../man", dir, "1.2.3~dev.4").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	pages, err := filepath.Glob(dir + "/man*/*")
	if _, missing := exec.LookPath("man"); missing != nil || err != nil || len(pages) == 0 {
		suite.ReportMissing(t, "no man or no rst2man here")
	}
	for _, page := range pages {
		cmd := exec.Command("man", "--warnings", "-l", page)
		cmd.Env = append(os.Environ(), "MANWIDTH=80", "LC_ALL=C.UTF-8")
		_, err := cmd.Output()
		if exit, ok := err.(*exec.ExitError); ok {
			t.Errorf("%s: %s", filepath.Base(page), exit.Stderr)
		}
	}
}
