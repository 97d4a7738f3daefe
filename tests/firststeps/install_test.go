package firststeps

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"rolekey/internal/testing/checkout"
	"rolekey/internal/testing/suite"
	"rolekey/tests/kit"
)

const importingProgram = `package main

import (
	"rolekey/candmap"
	"rolekey/rpc"
)

func main() { println(candmap.BeaconType, rpc.MethodVersion.Path) }
`

// TestInstallAndImportFromClone runs what install.rst says about a clone.
func TestInstallAndImportFromClone(t *testing.T) {
	suite.Require(t, suite.Systems)
	page, dir := read(t, "../../docs/install.rst"), t.TempDir()
	install := regexp.MustCompile(`# (git clone .*)\n +# (make .*)`).FindStringSubmatch(page)
	lines, err := kit.Block(page, "Import the Go packages", "text")
	if install == nil || err != nil {
		t.Fatalf("the page lacks the commands (%q) or the lines for go.mod: %v", install, err)
	}
	script := strings.Replace(install[1], "URL", `"$1"`, 1) + "\n" + install[2] + ` DESTDIR="$PWD/root"
root/usr/sbin/noded --version
mkdir program && cd program && go mod init example.com/program
echo "$2" >>go.mod && echo "$3" >main.go && go mod tidy && go run .`
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", script, "sh", checkout.MustFindRoot(t), lines, importingProgram)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "MAKEFLAGS=")
	if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), "/v1/version") {
		t.Fatalf("installing and importing: %v\n%s", err, out)
	}
}
