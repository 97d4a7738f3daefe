package packages

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/tests/harness/checkout"
	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/machines"
	"rolekey/tests/harness/scenario"
	"rolekey/tests/harness/suite"
	"rolekey/tests/upgrade"
)

// The release that the nodes install first, and its feature level. The rollback in upgrade.rst names
// the same release.
const (
	firstVersion = "0.10.0"
	firstLevel   = 14
)

// served is the web server's copy of the repository, on the machine apt.
const served = "/srv/www/rolekey"

// webServer serves its working directory. It never answers "not modified", because that compares times
// in whole seconds, and the test may replace a file sooner.
const webServer = `import http.server
class Handler(http.server.SimpleHTTPRequestHandler):
    def send_head(self):
        del self.headers["If-Modified-Since"]
        return super().send_head()
http.server.ThreadingHTTPServer(("", 80), Handler).serve_forever()
`

// aptSite is a cluster of three nodes that get the package from the site's own repository.
type aptSite struct {
	machines.Runner
	nodes *machines.Set
	admin *machines.Machine // signs the repository, and runs the web server and Ansible

	newVersion string // the version of this tree's package
}

// TestAptRepository follows install.rst and upgrade.rst as printed. Each part needs those before it.
func TestAptRepository(t *testing.T) {
	suite.Require(t, suite.Systems)
	t.Parallel()
	deb, client := machines.Deb(t), machines.ClientDeb(t)
	released := buildWholeRelease(t, firstVersion)
	s := startAptSite(t)

	for _, part := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"install", func(t *testing.T) { s.installFirst(t, released) }},
		{"publish", func(t *testing.T) { s.publishNew(t, deb, client) }},
		{"routine patching", s.patch},
		{"changed package", s.refuseChangedPackage},
		{"foreign key", s.refuseForeignKey},
		{"upgrade", s.upgrade},
		{"roll back", s.rollBack},
		{"Ansible", s.runRole},
		{"finish the upgrade", s.finishUpgrade},
		{"uninstall", s.uninstall},
	} {
		if !t.Run(part.name, part.run) {
			return
		}
	}
}

// makeReleasedDeb runs make deb in commit $2 of the checkout $1, and leaves out only the HTML manual.
const makeReleasedDeb = `set -euo pipefail; git -C "$1" archive "$2" | tar -x; ln -s "$1/.cache" .cache
	MAKEFLAGS= GOFLAGS= LDFLAGS= VERSION= make -s deb PROGRAMS=rolekey SPHINX=`

// buildWholeRelease returns the path of a release's package. Unlike the package of buildReleasedDeb,
// it contains that release's program.
func buildWholeRelease(t *testing.T, version string) string {
	t.Helper()
	top := checkout.MustFindRoot(t)
	// Programs skips the test without the history, and leaves the compiled code in Go's cache.
	commit := filepath.Base(filepath.Dir(upgrade.Programs(t, top, version)))

	cmd := exec.CommandContext(t.Context(), "bash", "-c", makeReleasedDeb, "bash", top, commit)
	cmd.Dir = t.TempDir()
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("build the package of %s: %v\n%s", version, err, out)
	}

	files, err := filepath.Glob(filepath.Join(cmd.Dir, "bin", "packages", "rolekey_"+version+"_*.deb"))
	if err != nil || len(files) != 1 {
		t.Fatalf("want one package of %s: %q, %v", version, files, err)
	}
	return files[0]
}

// startAptSite boots the machines. Their settings answer what apt and gpg would ask a person.
func startAptSite(t *testing.T) *aptSite {
	t.Helper()
	system := machines.Debian13.With("ansible-core", "apt-utils", "gpg", "gpg-agent", "python3-apt")
	all := system.Start(t, "node1", "node2", "node3", "apt").Machines
	s := &aptSite{Runner: machines.Runner{Limit: 10 * time.Minute}, nodes: &machines.Set{Machines: all[:3]}, admin: all[3]}
	for _, m := range all {
		m.Write(t, "/etc/apt/apt.conf.d/90yes", "APT::Get::Assume-Yes true;\n", 0o644)
	}

	s.admin.Must(t, "mkdir -m 700 .gnupg && cat >.gnupg/gpg.conf", "batch\npinentry-mode loopback\npassphrase secret\n")
	s.admin.Write(t, "server.py", webServer, 0o644)
	s.admin.Must(t, "mkdir -p "+served+" && systemd-run --quiet -p WorkingDirectory=/srv/www python3 /root/server.py")
	s.admin.Await(t, ": </dev/tcp/apt.example.com/80")
	return s
}

func (s *aptSite) installFirst(t *testing.T, released string) {
	s.follow(t, s.admin, readSteps(t, "install.rst", "Create the key"))
	s.publish(t, released)
	for _, m := range s.nodes.Machines {
		m.Write(t, "rolekey.gpg", s.admin.Must(t, "cat rolekey.gpg"), 0o600)
		s.follow(t, m, readSteps(t, "install.rst", "Install from the repository"))
		wantHeldAt(t, m, firstVersion)
	}
	scenario.FoundCluster(t, s.nodes)
}

// publishNew publishes this tree's packages. The workstation installs the client from them.
func (s *aptSite) publishNew(t *testing.T, deb, client string) {
	s.publish(t, deb, client)
	s.newVersion = strings.TrimSpace(s.admin.Must(t, "dpkg-deb -f repo/"+filepath.Base(deb)+" Version"))

	for _, step := range readSteps(t, "install.rst", "Install from the repository") {
		if !strings.HasSuffix(step.Command, " rolekey") {
			s.admin.Must(t, step.Command)
		}
	}
	s.admin.Must(t, "apt install rolekey-client && gnt-cluster --version")
}

// patch checks that the hold, and nothing else, keeps the nodes at their release.
func (s *aptSite) patch(t *testing.T) {
	m := s.nodes.Machines[2]
	running := daemons(t, m)
	m.Must(t, "apt-get update && apt-get upgrade && apt-get dist-upgrade && apt upgrade")
	wantHeldAt(t, m, firstVersion)
	if daemons(t, m) != running {
		t.Error("routine patching has restarted the daemons")
	}

	if plan := m.Must(t, "apt-get upgrade --simulate --ignore-hold --allow-change-held-packages"); !strings.Contains(plan, "Inst rolekey ["+firstVersion+"] ("+s.newVersion) {
		t.Errorf("without the hold, apt would not upgrade either:\n%s", plan)
	}
}

// changePackage changes the new package on the web server, by one digit of the time in its first
// header. The package keeps its size, and dpkg would still install it.
func (s *aptSite) changePackage(t *testing.T) {
	t.Helper()
	s.admin.Must(t, "set -e; cd "+served+"; deb=$(echo rolekey_"+s.newVersion+`_*.deb)
		printf 2 | dd of=$deb bs=1 seek=24 conv=notrunc; dpkg-deb --info $deb; ! cmp $deb ~/repo/$deb`)
}

func (s *aptSite) refuseChangedPackage(t *testing.T) {
	s.changePackage(t)
	s.wantRefusal(t, "Hash Sum mismatch")
	s.upload(t)
}

// refuseForeignKey gives the changed package a matching index, signed by another key of the same
// name. The node trusts that key for its other sources, so only Signed-By refuses it.
func (s *aptSite) refuseForeignKey(t *testing.T) {
	s.changePackage(t)
	s.admin.Must(t, "install -d -m 700 foreign/.gnupg && cp .gnupg/gpg.conf foreign/.gnupg && cp "+served+"/*.deb foreign")
	for _, step := range slices.Concat(readSteps(t, "install.rst", "Create the key"), readSteps(t, "install.rst", "Publish a release")) {
		s.admin.Must(t, "cd foreign && export HOME=$PWD && "+step.Command)
	}
	s.admin.Must(t, "cp foreign/repo/* "+served)

	m := s.nodes.Machines[2]
	m.Write(t, "/etc/apt/trusted.gpg.d/foreign.gpg", s.admin.Must(t, "cat foreign/rolekey.gpg"), 0o644)
	// apt keeps the last index that it could verify, which does not match the changed package.
	s.wantRefusal(t, "Missing key", "Hash Sum mismatch")
	m.Must(t, "rm /var/lib/apt/lists/apt.example.com*")
	s.wantRefusal(t, "Missing key", "is not signed")
	s.upload(t)
}

// wantRefusal runs the upgrade's commands on a node. They must give these reasons, and change nothing.
func (s *aptSite) wantRefusal(t *testing.T, reasons ...string) {
	t.Helper()
	m := s.nodes.Machines[2]
	said, failed := "", false
	for _, step := range readUpgradeStep(t, 2) {
		result := s.RunCommand(t, m, step.Command+" 2>&1")
		said, failed = said+result.Stdout, failed || result.Code != 0
	}

	for _, reason := range reasons {
		if !failed || !strings.Contains(said, reason) {
			t.Errorf("want a failure with %q:\n%s", reason, said)
		}
	}
	wantHeldAt(t, m, firstVersion)
}

// upgrade follows steps 1 to 3, which leave a rollback possible.
func (s *aptSite) upgrade(t *testing.T) {
	first, _ := master(t, s.nodes)
	first.Must(t, "ssh-keygen -q -t ed25519 -N '' -f alice")
	s.followInCluster(t, readSteps(t, "backup.rst", "Make a backup"))
	s.followInCluster(t, readUpgradeStep(t, 1))
	s.installInTurn(t, readUpgradeStep(t, 2), s.newVersion)
	s.followInCluster(t, readUpgradeStep(t, 3))

	first, _ = master(t, s.nodes)
	first.Must(t, requireLevel(firstLevel))
	first.Must(t, `gnt-cluster info --json | tr -d ' \n' | grep -F '"feature_level_held_by":["node'`)
}

// requireLevel returns a command that fails unless the cluster has this feature level.
func requireLevel(level int) string {
	return fmt.Sprintf(`gnt-cluster info --json | grep -F '"feature_level": %d,'`, level)
}

func (s *aptSite) rollBack(t *testing.T) {
	s.installInTurn(t, readSteps(t, "upgrade.rst", "Roll back"), firstVersion)
}

// preparePlay runs the role's tasks that install the package, on node3.
const preparePlay = `- hosts: all
  gather_facts: false
  vars:
    ansible_python_interpreter: /usr/bin/python3
    ansible_pipelining: true
    ansible_host_key_checking: false
    rolekey_cluster_name: cluster.example.com
    rolekey_candidates: [node3.example.com]
  tasks:
    - ansible.builtin.import_role: {name: rolekey, tasks_from: prepare.yml}
`

// runRole checks what install.rst says about the Ansible role and a held package.
func (s *aptSite) runRole(t *testing.T) {
	m := s.nodes.Machines[2]
	m.Must(t, "cat >>.ssh/authorized_keys", s.admin.Must(t, "mkdir -p -m 700 .ssh && ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519 && cat .ssh/id_ed25519.pub"))
	s.admin.Write(t, "prepare.yml", preparePlay, 0o644)
	s.admin.Write(t, "inventory", "[rolekey]\nnode3.example.com\n", 0o644)
	const play = "ansible-playbook -i inventory prepare.yml"

	s.WantExit(t, 0, s.admin, play)
	wantHeldAt(t, m, firstVersion)

	if said := s.WantExit(t, 2, s.admin, play+" -e rolekey_package=rolekey="+s.newVersion); !strings.Contains(said, "Held packages") {
		t.Errorf("the role has failed for another reason than the hold:\n%s", said)
	}
	wantHeldAt(t, m, firstVersion)

	s.WantExit(t, 0, s.admin, play+" -e rolekey_deb=$(echo repo/rolekey_"+s.newVersion+"_*.deb)")
	if got := m.Must(t, showPackage); got != "install installed "+s.newVersion {
		t.Errorf("after a run with rolekey_deb, the package is %q", got)
	}
	m.Must(t, "sed -i '/ root@apt$/d' .ssh/authorized_keys")
}

func (s *aptSite) finishUpgrade(t *testing.T) {
	s.installInTurn(t, readUpgradeStep(t, 2), s.newVersion)
	s.followInCluster(t, readUpgradeStep(t, 4))

	first, _ := master(t, s.nodes)
	first.Await(t, requireLevel(cluster.FeatureLevel))
	scenario.AwaitHealth(t, first)
}

func (s *aptSite) uninstall(t *testing.T) {
	_, others := master(t, s.nodes)
	s.WantExit(t, 100, others[0], "apt purge rolekey")
	others[0].Must(t, "apt-mark unhold rolekey && apt purge rolekey && test ! -e /usr/sbin/rolekey")
}

// publish adds packages to the repository, and uploads it.
func (s *aptSite) publish(t *testing.T, debs ...string) {
	t.Helper()
	for _, deb := range debs {
		s.admin.Write(t, filepath.Base(deb), readText(t, deb), 0o644)
	}
	s.follow(t, s.admin, readSteps(t, "install.rst", "Publish a release"))
	s.admin.Must(t, "rm rolekey*.deb")
	s.upload(t)
}

// upload replaces the web server's copy of the repository.
func (s *aptSite) upload(t *testing.T) {
	t.Helper()
	s.admin.Must(t, "cp repo/* "+served)
}

// installInTurn runs the steps on each node, the master last. After each node, the cluster must be
// healthy.
func (s *aptSite) installInTurn(t *testing.T, steps []kit.Step, version string) {
	t.Helper()
	first, others := master(t, s.nodes)
	for _, m := range append(others, first) {
		s.follow(t, m, steps)
		wantHeldAt(t, m, version)

		m.AwaitIdle(t)
		current, _ := master(t, s.nodes)
		scenario.AwaitHealth(t, current)
	}
}

// followInCluster runs the master's steps on the master, and the other steps on every node.
func (s *aptSite) followInCluster(t *testing.T, steps []kit.Step) {
	t.Helper()
	first, _ := master(t, s.nodes)
	for _, step := range steps {
		if step.Where == "master" {
			first.MustWhenIdle(t, step.Command)
			continue
		}
		for _, m := range s.nodes.Machines {
			m.Must(t, step.Command)
		}
	}
}

// follow runs all steps on one machine.
func (s *aptSite) follow(t *testing.T, m *machines.Machine, steps []kit.Step) {
	t.Helper()
	for _, step := range steps {
		s.WantExit(t, 0, m, step.Command)
	}
}

// showPackage prints dpkg's selection, state and version of the package.
const showPackage = `dpkg-query -W -f '${db:Status-Want} ${db:Status-Status} ${Version}' rolekey`

// wantHeldAt checks that the package is held, and that it and its program have this version.
func wantHeldAt(t *testing.T, m *machines.Machine, version string) {
	t.Helper()
	if got := m.Must(t, showPackage); got != "hold installed "+version {
		t.Fatalf("the package on %s is %q, want it held at %s", m.Name, got, version)
	}
	if got := m.Must(t, "noded --version"); !slices.Contains(strings.Fields(got), version) {
		t.Fatalf("the program on %s is %q, want %s", m.Name, got, version)
	}
}

// readSteps returns the commands in a section of a page of the manual.
func readSteps(t *testing.T, page, title string) []kit.Step {
	t.Helper()
	steps, err := kit.Commands(readText(t, "../../docs/"+page), title)
	if err != nil {
		t.Fatal(err)
	}
	return steps
}

// readUpgradeStep returns the commands in one item of upgrade.rst's numbered list.
func readUpgradeStep(t *testing.T, number int) []kit.Step {
	t.Helper()
	section, err := kit.Section(readText(t, "../../docs/upgrade.rst"), "Upgrade a cluster")
	items := regexp.MustCompile(`(?m)^\d\. `).Split(section, -1)
	if err != nil || number >= len(items) {
		t.Fatalf("upgrade.rst has no step %d: %v", number, err)
	}

	// Commands reads only blocks that are not indented.
	steps, err := kit.Commands("Step\n====\n"+strings.ReplaceAll(items[number], "\n   ", "\n"), "Step")
	if err != nil {
		t.Fatalf("step %d of upgrade.rst: %v", number, err)
	}
	return steps
}

func readText(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}
