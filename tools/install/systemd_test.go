package install

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"rolekey/tests/harness/checkout"
	"rolekey/tests/harness/suite"
)

// ours are the lines of folders.sh, among those of systemd.
var ours = regexp.MustCompile(`^(starts|noded writes|masterd|grant:|reload|reloads:|a service|another one) `)

// TestUnitsUnderSystemd: a real systemd starts both daemons, even if one of their folders was
// deleted. noded can write only to the folders that it needs, and can reload services.
func TestUnitsUnderSystemd(t *testing.T) {
	if os.Getenv("ROLEKEY_INSIDE") != "" {
		serve(t)
		return
	}
	suite.Require(t, suite.Slow)
	suite.RequirePrivilege(t, suite.RootNamespaces)
	suite.RequirePrograms(t, "/lib/systemd/systemd")
	programs, dir := t.TempDir(), t.TempDir()
	in(t, checkout.Programs.MustBuild(t), "cp", "rolekey", programs)
	if err := os.Link(os.Args[0], filepath.Join(programs, "install.test")); err != nil {
		t.Fatal(err)
	}
	out, err := exec.Command("unshare", "--mount", filepath.Join("testdata", "boot.sh"), dir, programs).CombinedOutput()
	if ended := (*exec.ExitError)(nil); errors.As(err, &ended) {
		t.Skipf("SKIP: systemd does not boot here: %s", out)
	} else if err != nil {
		t.Fatal(err)
	}
	var got []string
	for l := range strings.Lines(string(out)) {
		if l = strings.TrimSpace(l); ours.MatchString(l) {
			got = append(got, l)
		}
	}
	want := []string{
		"starts without nothing", "starts without /root/.ssh", "starts without /etc/ssh", "starts without /var/lib/rolekey",
		"starts without /run/rolekey", "starts without /var/log/rolekey",
		"noded writes to /root/.ssh", "noded writes to /run", "noded writes to /run/sshd", "noded writes to /var/log/rolekey",
		"masterd keeps its lock key over a stop", "masterd knows the length of queues",
		"grant: changed true <nil>",
		"reload running: <nil>", "reload slow: <nil>", "reload stopped: <nil>", "reload failed: <nil>",
		"reload broken: systemctl reload broken.service",
		"reload without-reload: without-reload.service cannot be reloaded, because it has no ExecReload",
		"reload missing: there is no unit missing.service on this machine",
		"a service reads the secret", "another one does not", "reloads: running slow",
	}
	if strings.Join(got, "\n") != strings.Join(want, "\n") {
		t.Errorf("systemd says\n%s", out)
	}
}
