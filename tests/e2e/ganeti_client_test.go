package e2e

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"rolekey/tests/harness/suite"
)

// TestGanetiClient: Ganeti's own Python client, taken from Debian's package,
// works unchanged.
func TestGanetiClient(t *testing.T) {
	suite.Require(t, suite.Slow)
	script, err := filepath.Abs("testdata/ganeti_client.py")
	if err != nil {
		t.Fatal(err)
	}
	out, err := exec.Command("../../tools/install/fetch-ganeti-client.sh").Output()
	if err != nil {
		t.Skipf("Ganeti's client cannot be had here: %v", err)
	}
	w := rested(t)
	master := w.FindMaster()
	w.undo("gnt-cluster rapi-user remove ganeti")
	w.script(master, `umask 077; cd `+t.TempDir()+`; printf 'ganeti password\n' >pw
gnt-cluster rapi-user add ganeti --permission write --password-file pw`)
	candidate := ""
	for _, n := range w.ListNodes()[:3] {
		if n.Name != master {
			candidate = n.Name
		}
	}
	text := w.script(master, fmt.Sprintf(`PYTHONPATH='%s' /usr/bin/python3 '%s' %s 5080 ganeti 'ganeti password' "$ROLEKEY_ROOT"/var/lib/rolekey/node/ca.pem node5.example %s 2>&1`,
		strings.TrimSpace(string(out)), script, w.FindNode(master).Address, candidate))
	if !strings.Contains(text, "calls as in Ganeti") {
		t.Errorf("the client says:\n%s", text)
	}
	t.Log(text)
	w.VerifyCluster()
}
