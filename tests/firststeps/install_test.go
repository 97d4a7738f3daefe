package firststeps

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"rolekey/tests/harness/checkout"
	"rolekey/tests/harness/suite"
)

// TestInstallFromClone runs what install.rst says about a clone.
func TestInstallFromClone(t *testing.T) {
	suite.Require(t, suite.Systems)
	install := regexp.MustCompile(`# (git clone .*)\n +# (make .*)`).FindStringSubmatch(read(t, "../../docs/install.rst"))
	if install == nil {
		t.Fatal("the page lacks the commands")
	}

	script := strings.Replace(install[1], "URL", `"$1"`, 1) + "\n" + install[2] + ` DESTDIR="$PWD/root"
root/usr/sbin/noded --version`
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", script, "sh", checkout.MustFindRoot(t))
	cmd.Dir, cmd.Env = t.TempDir(), append(os.Environ(), "MAKEFLAGS=")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("installing: %v\n%s", err, out)
	}
}
