// Package bare runs the README's two commands on a Debian that has only Go and make.
package bare

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"rolekey/tests/harness/checkout"
	"rolekey/tests/harness/suite"
)

//testsum:alone these tests start real daemons
//testsum:noquick

// TestReadmeCommands covers each condition that CI leaves out. CI runs "trixie user archive online" as a
// step of its own, because it needs the results.
func TestReadmeCommands(t *testing.T) {
	suite.Require(t, suite.Systems)
	suite.RequirePrivilege(t, suite.RootNamespaces)
	suite.RequirePrograms(t, "git", "mmdebstrap")
	checkout.DisableTestCache()
	for _, row := range []string{
		"bookworm confined-user shallow-clone online",
		"trixie container-root archive online",
		"trixie user archive offline",
	} {
		t.Run(row, func(t *testing.T) {
			cmd := exec.CommandContext(t.Context(), "./run.sh", strings.Fields(row)...)
			cmd.Env = append(os.Environ(), "ROLEKEY_SKIPS=") // these machines allow less than CI's
			cmd.Stdout, cmd.Stderr = t.Output(), t.Output()
			if err := cmd.Run(); err != nil {
				t.Error("run.sh:", err)
			}
		})
	}
}
