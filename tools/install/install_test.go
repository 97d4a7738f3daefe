package install

import (
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"rolekey/tests/harness/checkout"
	"rolekey/tests/harness/suite"
)

//testsum:norace these tests check texts and scripts
//testsum:readstree

func TestMain(m *testing.M) {
	checkout.DisableTestCache() // the tests run scripts
	m.Run()
}

// installation is a folder with what `make install DESTDIR=…` puts there.
type installation struct {
	t     *testing.T
	dir   string
	stage string // the names of the files, below the Makefile's folder
}

func newInstallation(t *testing.T) *installation {
	t.Helper()
	return &installation{t, t.TempDir(), t.TempDir()}
}

// make runs a target of the Makefile without building the programs again.
func (i *installation) make(target string) (string, error) {
	bin, err := filepath.Rel(checkout.MustFindRoot(i.t), checkout.Programs.MustBuild(i.t))
	if err != nil {
		return "", err
	}
	cmd := exec.Command("make", "-s", "-C", "../..", "-o", "programs", target, "BIN="+bin, "SPHINX=", "DESTDIR="+i.dir, "STAGE="+i.stage)
	out, err := cmd.CombinedOutput()
	return strings.ReplaceAll(string(out), i.dir, ""), err
}

func (i *installation) must(target string) string {
	i.t.Helper()
	out, err := i.make(target)
	if err != nil {
		i.t.Fatalf("make %s: %v\n%s", target, err, out)
	}
	return out
}

// write puts a file of somebody else into the installation.
func (i *installation) write(path, text string) {
	i.t.Helper()
	path = filepath.Join(i.dir, path)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		i.t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o755); err != nil {
		i.t.Fatal(err)
	}
}

// files returns all files with their texts, and links with their targets.
func (i *installation) files() map[string]string {
	i.t.Helper()
	found := map[string]string{}
	err := filepath.WalkDir(i.dir, func(path string, d fs.DirEntry, err error) error {
		name := strings.TrimPrefix(path, i.dir)
		switch {
		case err != nil || d.IsDir():
			return err
		case d.Type() == fs.ModeSymlink:
			found[name], err = os.Readlink(path)
		default:
			var text []byte
			text, err = os.ReadFile(path)
			found[name] = string(text)
		}
		return err
	})
	if err != nil {
		i.t.Fatal(err)
	}
	return found
}

func (i *installation) configuration() map[string]string {
	all := i.files()
	maps.DeleteFunc(all, func(name, _ string) bool { return !strings.HasPrefix(name, "/etc/") })
	return all
}

func (i *installation) same(want map[string]string, when string) {
	i.t.Helper()
	if got := i.files(); !maps.Equal(got, want) {
		i.t.Errorf("%s: files %q, want %q", when, slices.Sorted(maps.Keys(got)), slices.Sorted(maps.Keys(want)))
	}
}

var links = []string{"gnt-cluster", "gnt-job", "gnt-node", "masterd", "noded"}

func TestInstall(t *testing.T) {
	suite.Require(t, suite.Slow)
	i := newInstallation(t)
	// The earlier release had separate programs; the administrator has changed a file.
	for _, name := range links {
		i.write("/usr/sbin/"+name, "\x7fELF path\trolekey/tools/"+name+"\n")
	}
	i.write("/etc/rolekey/noded.toml", "log_level = \"debug\"\n")
	if out := i.must("install"); strings.Contains(out, "stay as they are") {
		t.Errorf("upgrade: %s", out)
	}
	all := i.files()
	for _, name := range links {
		if all["/usr/sbin/"+name] != "rolekey" {
			t.Errorf("%s is %.20q", name, all["/usr/sbin/"+name])
		}
	}
	if all["/etc/rolekey/noded.toml"] != "log_level = \"debug\"\n" || all["/etc/rolekey/masterd.toml"] == "" {
		t.Error("the configuration is wrong")
	}
	for _, unit := range []string{"noded", "masterd"} {
		if !strings.Contains(all["/usr/lib/systemd/system/rolekey-"+unit+".service"], "\nExecStart=/usr/sbin/"+unit+"\n") {
			t.Errorf("the unit of %s starts something else", unit)
		}
	}
	out, err := exec.Command(filepath.Join(i.dir, "usr/sbin/gnt-node"), "--version").Output()
	if err != nil || !strings.HasPrefix(string(out), "gnt-node (Rolekey) ") {
		t.Errorf("gnt-node --version: %s, %v", out, err)
	}
	i.must("install")
	i.same(all, "installed twice")

	// Another program gets a name of Rolekey's, and a file is nobody's.
	kept := i.configuration()
	if err := os.Remove(filepath.Join(i.dir, "usr/sbin/gnt-job")); err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{"/usr/sbin/gnt-job": "Ganeti\n", "/usr/share/doc/rolekey/notes": "mine\n", "/var/lib/rolekey/node/node.pem": "PEM\n"} {
		i.write(name, text)
		kept[name] = text
	}
	if out := i.must("uninstall"); !strings.Contains(out, "still a node of its cluster") {
		t.Errorf("uninstall of a member: %s", out)
	}
	i.same(kept, "uninstalled")
	if out, err := i.make("uninstall"); err == nil || !strings.Contains(out, "run make install first") {
		t.Errorf("uninstall again: %s, %v", out, err)
	}
}

// TestInstallNextToGaneti: Ganeti keeps its programs, manuals and completions.
func TestInstallNextToGaneti(t *testing.T) {
	suite.Require(t, suite.Slow)
	i := newInstallation(t)
	for _, name := range []string{"gnt-cluster", "gnt-job", "gnt-node"} {
		i.write("/usr/sbin/"+name, "#!/usr/bin/python3\n")
		i.write("/usr/share/man/man8/"+name+".8", "Ganeti\n")
		i.write("/usr/share/bash-completion/completions/"+name, "_ganeti\n")
	}
	ganeti := i.files()
	out := i.must("install")
	for _, want := range []string{"  /usr/sbin/gnt-cluster\n", "  /usr/sbin/gnt-job\n", "  /usr/sbin/gnt-node\n", `"rolekey node"`} {
		if !strings.Contains(out, want) {
			t.Errorf("%q is missing in\n%s", want, out)
		}
	}
	all := i.files()
	for name, text := range ganeti {
		if all[name] != text {
			t.Errorf("%s was replaced", name)
		}
	}
	if all["/usr/sbin/noded"] != "rolekey" || all["/usr/share/zsh/site-functions/_gnt-node"] != "" || all["/usr/share/zsh/site-functions/_rolekey"] == "" {
		t.Errorf("installed %q", slices.Sorted(maps.Keys(all)))
	}
	if _, err := exec.LookPath("rst2man"); err == nil && all["/usr/share/man/man8/rolekey-node.8"] == "" {
		t.Error("the manual of rolekey node is missing")
	}
	maps.Copy(ganeti, i.configuration())
	i.must("uninstall")
	i.same(ganeti, "uninstalled")
}

// TestInstallOverForeignDaemon: without its daemons Rolekey is not installed at all.
func TestInstallOverForeignDaemon(t *testing.T) {
	suite.Require(t, suite.Slow)
	i := newInstallation(t)
	i.write("/usr/sbin/noded", "#!/bin/sh\n")
	before := i.files()
	if out, err := i.make("install"); err == nil || !strings.Contains(out, "/usr/sbin/noded is not Rolekey's") || !strings.Contains(out, "PREFIX=") {
		t.Errorf("%s, %v", out, err)
	}
	i.same(before, "refused")
}

// TestInstallOverPackage: dpkg would lose track of its files.
func TestInstallOverPackage(t *testing.T) {
	suite.Require(t, suite.Slow)
	i := newInstallation(t)
	i.write("/usr/share/rolekey/gnt-node.bash", "")
	before := i.files()
	if out, err := i.make("install"); err == nil || !strings.Contains(out, "The package rolekey is installed") {
		t.Errorf("%s, %v", out, err)
	}
	i.same(before, "refused")
}
