package install

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"rolekey/tests/harness/checkout"
	"rolekey/tests/harness/suite"
)

// in runs a command in a folder and returns what it printed.
func in(t *testing.T, dir, name string, args ...string) string {
	t.Helper()
	cmd := exec.Command(name, args...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "GIT_AUTHOR_NAME=a", "GIT_AUTHOR_EMAIL=a@example.com", "GIT_COMMITTER_NAME=a", "GIT_COMMITTER_EMAIL=a@example.com")
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	if err := cmd.Run(); err != nil {
		t.Fatalf("%s %q: %v\n%s%s", name, args, err, out.String(), errs.String())
	}
	return strings.TrimSpace(out.String())
}

// requirePackaging skips the test unless it can build packages, and returns a repository whose only
// commit has the files of this checkout, with the changes that are not committed here.
func requirePackaging(t *testing.T) string {
	t.Helper()
	suite.Require(t, suite.Slow)
	if _, err := os.Stat("../../.git"); err != nil {
		t.Skip("needs a git clone")
	}
	suite.RequirePrograms(t, "git", "rst2man", "sphinx-build", "dpkg-deb")
	return fetchSource(t, checkout.MustFindRoot(t), snapshotScript)
}

// snapshotScript keeps the time of the last commit, which is part of the version.
const snapshotScript = `mkdir -p "$1/.cache"; git init -q; git --work-tree="$1" add -A
	GIT_COMMITTER_DATE=$(git -C "$1" log -1 --format=%cI) git -c gc.auto=0 commit -q --no-gpg-sign --no-verify -m snapshot`

// fetchSource runs a script in an empty folder, with the checkout as $1, and returns the folder. The
// tools that the checkout has built are shared.
func fetchSource(t *testing.T, root, script string) string {
	t.Helper()
	dir := t.TempDir()
	in(t, dir, "bash", "-euo", "pipefail", "-c", script+`; ln -s "$1/.cache" .cache`, "bash", root)
	return dir
}

const cloneScript = `git clone -q "file://$1" .`

// TestPackageWithoutGit: a source without git's data makes packages, in which everything has the
// same version.
func TestPackageWithoutGit(t *testing.T) {
	root := requirePackaging(t)
	t.Run("archive", func(t *testing.T) {
		want := in(t, fetchSource(t, root, cloneScript), versionScript)
		checkDeb(t, fetchSource(t, root, `git -C "$1" archive HEAD | tar -x`), want)
	})
	t.Run("copy", func(t *testing.T) {
		suite.Require(t, suite.Systems)
		dir := fetchSource(t, root, cloneScript+"; rm -rf .git")
		checkDeb(t, dir, in(t, dir, versionScript))
	})
	t.Run("version and name of the packager", func(t *testing.T) {
		const version, maintainer = "9.8.7+local1", `Zoë O'Neil: "ops" #1 <ops@example.com>`
		dir := fetchSource(t, root, `git -C "$1" archive HEAD | tar -x`)
		rpm := in(t, dir, "make", "-s", "rpm", "PROGRAMS=rolekey", "VERSION="+version, "MAINTAINER="+maintainer)
		if !strings.HasPrefix(filepath.Base(rpm), "rolekey-"+version+".") {
			t.Errorf("the package is %s", rpm)
		}
		if _, err := exec.LookPath("rpm"); err == nil {
			if got := in(t, dir, "rpm", "--dbpath", t.TempDir(), "-qp", "--queryformat", "%{VERSION} %{PACKAGER}", rpm); got != version+" "+maintainer {
				t.Errorf("rpm reads the version and packager %s", got)
			}
		}

		deb := checkDeb(t, dir, version, "VERSION="+version, "MAINTAINER="+maintainer)
		if got := in(t, dir, "dpkg-deb", "-f", deb, "Maintainer"); got != maintainer {
			t.Errorf("the package has the maintainer %s, want %s", got, maintainer)
		}
		changelog := in(t, dir, "sh", "-c", `dpkg-deb --fsys-tarfile "$0" | tar -xO ./usr/share/doc/rolekey/changelog.gz | zcat`, deb)
		if !strings.Contains(changelog, " -- "+maintainer+"  ") {
			t.Errorf("the changelog lacks the maintainer %s:\n%s", maintainer, changelog)
		}
	})
}

// checkDeb builds the Debian package in a source, compares all that names its version, and returns the
// package's path within the source.
func checkDeb(t *testing.T, source, want string, settings ...string) string {
	t.Helper()
	deb := in(t, source, "make", append([]string{"-s", "deb", "PROGRAMS=rolekey"}, settings...)...)
	if got := in(t, source, "dpkg-deb", "-f", deb, "Version"); got != want {
		t.Errorf("the package has the version %s, want %s", got, want)
	}
	unpacked := t.TempDir()
	in(t, source, "dpkg-deb", "-x", deb, unpacked)
	checkInstalledVersion(t, unpacked, want)
	return deb
}

// checkInstalledVersion checks the program and the manuals below a folder.
func checkInstalledVersion(t *testing.T, dir, want string) {
	t.Helper()
	if got := in(t, "/", filepath.Join(dir, "usr/sbin/noded"), "--version"); got != "noded "+want {
		t.Errorf("noded --version prints %q, want %s", got, want)
	}
	titles := in(t, dir, "sh", "-c", `zcat -f usr/share/man/man*/* | grep '^\.TH '`)
	for title := range strings.Lines(titles) {
		if !strings.Contains(title, ` "`+want+`" `) {
			t.Errorf("a manual lacks the version %s: %s", want, title)
		}
	}
}

// TestPackageRefusesVersion: no package is made with a version that its format does not allow.
func TestPackageRefusesVersion(t *testing.T) {
	for _, c := range [][2]string{{"deb", "v1.2"}, {"deb", "1.2-"}, {"deb", "1.2_3"}, {"rpm", "1.2-3"}} {
		out, err := exec.Command("package/build.sh", "rolekey", c[0], t.TempDir(), "amd64", "false", c[1], t.TempDir()).CombinedOutput()
		if err == nil || !strings.Contains(string(out), "VERSION="+c[1]+": the version of a package") {
			t.Errorf("%s of version %s: %v\n%s", c[0], c[1], err, out)
		}
	}
}

// TestPackageRefusesMaintainerAndMissingNfpm: build.sh names the setting that is wrong.
func TestPackageRefusesMaintainerAndMissingNfpm(t *testing.T) {
	for maintainer, want := range map[string]string{
		"":                                  "MAINTAINER must be",
		"ops@example.com":                   "MAINTAINER must be",
		"Ops <ops>":                         "MAINTAINER must be",
		"Ops\nDepends: x <ops@example.com>": "MAINTAINER must be",
		"Ops <ops@example.com>":             "NFPM=missing-nfpm: there is no such program",
	} {
		cmd := exec.Command("package/build.sh", "rolekey", "deb", t.TempDir(), "amd64", "missing-nfpm", "1.2", t.TempDir())
		cmd.Env = append(os.Environ(), "MAINTAINER="+maintainer)
		if out, err := cmd.CombinedOutput(); err == nil || !strings.Contains(string(out), want) {
			t.Errorf("MAINTAINER=%q: got %v and %q, want an error with %q", maintainer, err, out, want)
		}
	}
}

// The targets take minutes, so they must check MAINTAINER before they compile anything.
func TestMakeChecksMaintainerFirst(t *testing.T) {
	for _, target := range []string{"deb", "rpm", "deb-client", "rpm-client"} {
		out, err := exec.Command("make", "-s", "-C", "../..", target, "MAINTAINER=ops", "GO=false").CombinedOutput()
		if err == nil || !strings.Contains(string(out), "MAINTAINER must be") {
			t.Errorf("make %s: got %v and %q, want an error about MAINTAINER", target, err, out)
		}
	}
}

// gnt-cluster command and gnt-cluster ssh need the client, on which the server's package need not depend.
func TestNodePackageRecommendsTheSSHClient(t *testing.T) {
	got := read(t, "package/rolekey.yaml")
	for _, client := range []string{"openssh-client", "openssh-clients"} {
		if want := "recommends:\n      - openssh-server\n      - " + client + "\n"; !strings.Contains(got, want) {
			t.Errorf("got\n%s\nwant %q in it", got, want)
		}
	}
}
