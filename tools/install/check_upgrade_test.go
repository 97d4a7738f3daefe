package install

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/tests/harness/suite"
)

// fakeNode describes the machine on which checkupgrade.sh runs.
type fakeNode struct {
	noMember  bool
	units     string // the daemons that systemd runs
	byHand    bool   // noded runs without systemd
	installed string // version of the installed program
	running   string // version of the program of noded's process
	level     int    // what masterd reports; 0 if it does not answer
}

// program returns a script that stands for Rolekey's program in the given version.
func (n fakeNode) program(version string) string {
	return fmt.Sprintf(`#!/bin/sh
[ -z "$ROLEKEY_PROFILE" ] || exit 1
case $1 in
--version) echo rolekey %s ;;
status) %t && echo "state: member" ;;
cluster) [ %[3]d != 0 ] && printf '{\n  "feature_level": %[3]d,\n  "feature_level_held_by": []\n}\n' ;;
esac
`, version, n.byHand, n.level)
}

// check runs the script with its paths moved into a temporary directory, and returns what it prints.
func (n fakeNode) check(t *testing.T, shell ...string) (string, error) {
	t.Helper()
	i := newInstallation(t)
	i.write("bin/systemctl", `#!/bin/sh
for unit in `+n.units+`; do [ "$5" != "rolekey-$unit.service" ] || exec echo 7; done; echo 0`)
	i.write("sbin/noded", n.program(n.installed))
	if n.running != "" {
		i.write("proc/7/exe", n.program(n.running))
	}
	if !n.noMember {
		i.write("var/lib/rolekey/node/identity.json", "{}")
	}

	i.write("run/rolekey/other", "")
	socket, err := paths.ListenUnix(paths.Layout{Root: i.dir}.MasterdSock(), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()

	script := strings.NewReplacer("/var/", i.dir+"/var/", "/run/", i.dir+"/run/", "/proc/", i.dir+"/proc/").Replace(read(t, "checkupgrade.sh"))
	cmd := exec.Command(shell[0], append(shell[1:], script+"check_upgrade missing sbin; echo proceeds")...)
	cmd.Dir = i.dir
	cmd.Env = append(os.Environ(), "ROLEKEY_PROFILE=other", "PATH="+filepath.Join(i.dir, "bin")+":"+os.Getenv("PATH"))
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func TestCheckUpgrade(t *testing.T) {
	suite.Require(t, suite.Slow)
	const both, proceeds = "noded masterd", "proceeds\n"
	const low = cluster.MinFeatureLevel - 1
	lowLevel := fmt.Sprintf("The cluster is at feature level %d, and this release needs level %d.", low, cluster.MinFeatureLevel)

	for name, c := range map[string]struct {
		node fakeNode
		want string
	}{
		"no member":             {fakeNode{noMember: true, units: both, running: "0.9.0"}, proceeds},
		"stopped":               {fakeNode{installed: "0.1.0"}, proceeds},
		"previous release":      {fakeNode{units: both, running: "0.10.0", level: cluster.MinFeatureLevel}, proceeds},
		"no level":              {fakeNode{units: both, running: "0.10.0+site1"}, proceeds},
		"development build":     {fakeNode{units: both, running: "0.11.0~dev.20270105090000"}, proceeds},
		"next major version":    {fakeNode{units: both, running: "1.0.0"}, proceeds},
		"own version":           {fakeNode{units: both, running: "site", level: cluster.FeatureLevel}, proceeds},
		"old":                   {fakeNode{units: both, running: "0.9.0", level: low}, "This node runs Rolekey 0.9.0,"},
		"old, from a tag":       {fakeNode{units: both, running: "v0.2.0-3-g114e672"}, "This node runs Rolekey v0.2.0"},
		"replaced program":      {fakeNode{units: both, installed: "0.10.0", running: "0.9.0"}, "This node runs Rolekey 0.9.0,"},
		"only masterd":          {fakeNode{units: "masterd", installed: "0.9.0"}, "This node runs Rolekey 0.9.0,"},
		"process out of reach":  {fakeNode{units: both, installed: "0.10.0"}, proceeds},
		"without systemd":       {fakeNode{byHand: true, installed: "0.9.0"}, "This node runs Rolekey 0.9.0,"},
		"hash":                  {fakeNode{units: both, running: "114e672"}, "The version of this node's Rolekey (114e672)"},
		"held":                  {fakeNode{units: both, running: "0.10.0", level: low}, lowLevel},
		"held, without systemd": {fakeNode{installed: "0.10.0", level: low}, lowLevel},
		"level of one digit":    {fakeNode{units: both, running: "0.10.0", level: 7}, "The cluster is at feature level 7,"},
	} {
		for _, shell := range [][]string{{"sh", "-ec"}, {"bash", "-euo", "pipefail", "-c"}} {
			got, err := c.node.check(t, shell...)
			if !strings.HasPrefix(got, c.want) || (err == nil) != (c.want == proceeds) {
				t.Errorf("%s, %s: %v\n%swant %q", name, shell[0], err, got, c.want)
			}
		}
	}
}
