package install

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"rolekey/tests/harness/suite"
)

// TestReleaseIsReproducible: two clones in different folders make the same release, byte for byte,
// each with a site of its own. What it contains, and what `make install` installs, runs without the
// clone. Compiling for a second architecture takes minutes.
func TestReleaseIsReproducible(t *testing.T) {
	suite.Require(t, suite.Systems)
	root := requirePackaging(t)
	arches := []string{"amd64", "arm64"}
	key := newSigningKey(t) // Ed25519, whose signatures are deterministic
	build := "make -s release PROGRAMS=rolekey SIGNING_KEY=" + key + " ARCHES='" + strings.Join(arches, " ") + "'"
	first, second := fetchSource(t, root, cloneScript), fetchSource(t, root, "umask 077; "+cloneScript)
	in(t, first, "sh", "-c", build)
	in(t, second, "sh", "-c", "umask 077; TZ=Asia/Tokyo "+build+" SITECACHE=bin/sites")
	in(t, first, "diff", "-r", "bin/release", filepath.Join(second, "bin/release"))

	version := in(t, first, versionScript)
	checkRelease(t, filepath.Join(first, "bin/release"), version, arches)
	if out, ok := checkDownload(t, filepath.Join(first, "bin/release"), key); !ok {
		t.Errorf("the check in install.rst refuses the release:\n%s", out)
	}

	installed, unpacked := t.TempDir(), t.TempDir()
	in(t, first, "make", "-s", "install", "PROGRAMS=rolekey", "DESTDIR="+installed)
	in(t, first, "dpkg-deb", "-x", "bin/release/rolekey_"+version+"_"+runtime.GOARCH+".deb", unpacked)
	if err := os.RemoveAll(first); err != nil {
		t.Fatal(err)
	}
	for _, dir := range []string{installed, unpacked} {
		checkInstalledVersion(t, dir, version)
		in(t, filepath.Join(dir, "usr/share/doc/rolekey"), "ls", "html/index.html", "html/searchindex.js")
	}
}

// checkRelease checks that a release is complete, and that each package has the program for its
// architecture.
func checkRelease(t *testing.T, dir, version string, arches []string) {
	t.Helper()
	if got, want := in(t, dir, "sha256sum", "-c", "SHA256SUMS"), 5*len(arches)+3; strings.Count(got, "\n")+1 != want {
		t.Errorf("want checksums of %d files:\n%s", want, got)
	}
	in(t, dir, "tar", "-tf", "rolekey-"+version+".tar.gz", "rolekey-"+version+"/go.mod")
	in(t, dir, "tar", "-tf", "rolekey-"+version+"-vendored.tar.gz", "rolekey-"+version+"/vendor/modules.txt")
	if got := in(t, dir, "cat", "modules.txt"); !strings.Contains(got, "\ngolang.org/x/crypto v") || !strings.Contains(got, "\nstd go1.") {
		t.Errorf("the modules are\n%s", got)
	}
	for _, arch := range arches {
		unpacked := t.TempDir()
		in(t, dir, "dpkg-deb", "-x", "rolekey_"+version+"_"+arch+".deb", unpacked)
		if got := in(t, ".", "go", "version", "-m", filepath.Join(unpacked, "usr/sbin/rolekey")); !strings.Contains(got, "GOARCH="+arch+"\n") {
			t.Errorf("the package for %s has this program:\n%s", arch, got)
		}
		in(t, dir, "tar", "-C", unpacked, "-xf", "rolekey-client-"+version+"-macos-"+arch+".tar.gz")
		if got := in(t, unpacked, "go", "version", "-m", "rolekey-client/bin/gnt-cluster"); !strings.Contains(got, "GOARCH="+arch+"\n") || !strings.Contains(got, "GOOS=darwin") {
			t.Errorf("the client for macOS on %s is this program:\n%s", arch, got)
		}
	}
}

// TestReleaseRefusesUnreadableKey: a wrong SIGNING_KEY ends the build before it begins, and its value,
// which may be the key itself, is not printed.
func TestReleaseRefusesUnreadableKey(t *testing.T) {
	clone := fetchSource(t, requirePackaging(t), cloneScript)
	out, err := exec.Command("make", "-C", clone, "release", "SIGNING_KEY=text of a key").CombinedOutput()
	if err == nil || !strings.Contains(string(out), "SIGNING_KEY is not a readable file") || strings.Contains(string(out), "text of a key") {
		t.Errorf("%v\n%s", err, out)
	}
	if _, err := os.Stat(filepath.Join(clone, "bin")); err == nil {
		t.Error("make has begun to build")
	}
}

func TestReleaseRefusesUncommittedChanges(t *testing.T) {
	clone := fetchSource(t, requirePackaging(t), cloneScript+"; echo >>README.rst")
	out, err := exec.Command("make", "-C", clone, "release").CombinedOutput()
	if err == nil || !strings.Contains(string(out), "without uncommitted changes") {
		t.Errorf("%v\n%s", err, out)
	}
}
