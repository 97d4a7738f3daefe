package install

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"rolekey/tests/harness/suite"
)

const (
	versionScript = "tools/install/package/version.sh"
	versionFile   = "internal/buildinfo/VERSION"
)

// history is a repository with only those files of this checkout that decide the version, and a
// program that prints it.
type history struct {
	t   *testing.T
	dir string
}

const printVersion = `package main

import (
	"rolekey/internal/buildinfo"
)

func main() { println(buildinfo.Version()) }
`

func newHistory(t *testing.T) history {
	t.Helper()
	suite.RequirePrograms(t, "git")
	t.Setenv("SOURCE_DATE_EPOCH", "")
	t.Setenv("TZ", "Asia/Tokyo")
	h := history{t, t.TempDir()}
	in(t, "../..", "cp", "-r", "--parents", "internal/buildinfo", versionScript, "tools/install/package/sourcetime.sh", h.dir)
	h.write("internal/buildinfo/archivetime", "$Format:%ct$\n") // this checkout may come from an archive
	h.write("go.mod", "module rolekey\n\ngo 1.24\n")
	h.write("main.go", printVersion)
	in(t, h.dir, "git", "init", "-q")
	return h
}

func (h history) write(name, text string) {
	h.t.Helper()
	if err := os.WriteFile(filepath.Join(h.dir, name), []byte(text), 0o644); err != nil {
		h.t.Fatal(err)
	}
}

// commit makes a commit at this time, with this text in the version's file.
func (h history) commit(version, at string) {
	h.t.Helper()
	h.write(versionFile, version+"\n")
	in(h.t, h.dir, "git", "add", ".")
	in(h.t, h.dir, "env", "GIT_COMMITTER_DATE="+at, "git", "commit", "-q", "--allow-empty", "-m", "change")
}

// unpackArchive returns a folder with the newest commit, from git archive.
func (h history) unpackArchive() string {
	h.t.Helper()
	dir := h.t.TempDir()
	in(h.t, h.dir, "sh", "-c", `git archive HEAD | tar -x -m -C "$0"`, dir)
	return dir
}

// checkOrder checks that no package manager on this machine takes later for the lower version, nor
// for the same one unless it is.
func checkOrder(t *testing.T, earlier, later string) {
	t.Helper()
	if earlier == later {
		return
	}
	if _, err := exec.LookPath("dpkg"); err == nil && exec.Command("dpkg", "--compare-versions", earlier, "lt", later).Run() != nil {
		t.Errorf("for dpkg, %s is not higher than %s", later, earlier)
	}
	if _, err := exec.LookPath("rpm"); err == nil && in(t, ".", "rpm", "--eval", fmt.Sprintf("%%{lua:print(rpm.vercmp(%q, %q))}", earlier, later)) != "-1" {
		t.Errorf("for rpm, %s is not higher than %s", later, earlier)
	}
}

// TestVersionNeverFalls follows a history through two releases. Tags do not matter, and an archive has
// the version of its commit.
func TestVersionNeverFalls(t *testing.T) {
	h := newHistory(t)
	built := []string{"0.3.0~20261226175114.cd0f52b18717", "0.3.0~20261226175114.cd0f52b18717.dirty", "0.3.0"}
	for _, step := range []struct{ file, at, tag, want string }{
		{"0.4.0~dev", "2026-12-26T21:30:00Z", "", "0.4.0~dev.20261226213000"},
		{"0.4.0~dev", "2026-12-26T21:30:00Z", "v0.2.0", "0.4.0~dev.20261226213000"},
		{"0.4.0~dev", "2026-12-26T17:00:00-05:00", "", "0.4.0~dev.20261226220000"},
		{"0.4.0~rc1", "2027-01-04T09:00:00Z", "v0.4.0-rc1", "0.4.0~rc1"},
		{"0.4.0~rc1.dev", "2027-01-05T09:00:00Z", "", "0.4.0~rc1.dev.20270105090000"},
		{"0.4.0", "2027-01-10T09:00:00Z", "", "0.4.0"},
		{"0.4.0", "2027-01-11T09:00:00Z", "v0.4.0", "0.4.0"},
		{"0.4.1~dev", "2027-01-12T08:00:00Z", "", "0.4.1~dev.20270112080000"},
		{"0.10.0", "2027-02-01T08:00:00Z", "", "0.10.0"},
	} {
		h.commit(step.file, step.at)
		if step.tag != "" {
			in(t, h.dir, "git", "tag", step.tag)
		}
		for source, dir := range map[string]string{"checkout": h.dir, "archive": h.unpackArchive()} {
			if got := in(t, dir, versionScript); got != step.want {
				t.Errorf("the %s has the version %s, want %s", source, got, step.want)
			}
		}
		for _, earlier := range built {
			checkOrder(t, earlier, step.want)
		}
		built = append(built, step.want)
	}
}

// TestVersionOfCopy: a copy that knows no commit goes by its newest file, also inside another
// repository, and a build does not change its version.
func TestVersionOfCopy(t *testing.T) {
	h := newHistory(t)
	h.commit("0.4.0~dev", "2026-12-26T21:30:00Z")
	in(t, h.dir, "sh", "-ec", `mkdir copy; cp -r internal tools copy; cd copy
		find . -exec touch -d 2026-12-27T10:00:00Z {} +; touch -d 2026-12-28T11:00:00Z internal/buildinfo/buildinfo.go
		mkdir bin .cache; touch -d 2027-01-01 bin/rolekey .cache/tool`)
	dir := filepath.Join(h.dir, "copy")
	if got, want := in(t, dir, versionScript), "0.4.0~dev.20261228110000"; got != want {
		t.Errorf("version %s, want %s", got, want)
	}
	t.Setenv("SOURCE_DATE_EPOCH", "1800000000")
	if got, want := in(t, dir, versionScript), "0.4.0~dev.20270115080000"; got != want {
		t.Errorf("with SOURCE_DATE_EPOCH, version %s, want %s", got, want)
	}
}

// TestVersionWithoutMake: a program from plain go build has the version that make gives it.
func TestVersionWithoutMake(t *testing.T) {
	suite.Require(t, suite.Slow)
	h := newHistory(t)
	t.Setenv("GOFLAGS", "-trimpath") // as make builds, so that the libraries are there
	t.Setenv("CGO_ENABLED", "0")
	for _, file := range []string{"0.4.0~dev", "0.4.0"} {
		h.commit(file, "2026-12-26T21:30:00+02:00")
		for source, dir := range map[string]string{"checkout": h.dir, "archive": h.unpackArchive()} {
			got := in(t, dir, "sh", "-c", `go build -o "$0" . && "$0" 2>&1`, filepath.Join(t.TempDir(), "program"))
			if want := in(t, dir, versionScript); got != want || !strings.HasPrefix(got, file) {
				t.Errorf("from the %s of %s, the program has the version %s, want %s", source, file, got, want)
			}
		}
	}
}

// TestVersionFollowsReleases: this source has a higher version than all releases in tests/upgrade, and
// the changelog begins with it.
func TestVersionFollowsReleases(t *testing.T) {
	version := in(t, "../..", "cat", versionFile)
	for line := range strings.Lines(in(t, "../..", "cat", "tests/upgrade/releases")) {
		released := strings.Fields(line)[0]
		if released == version {
			t.Errorf("%s is released: write the next version into %s", version, versionFile)
		}
		checkOrder(t, released, version)
	}
	want, _, unreleased := strings.Cut(version, "~")
	if unreleased {
		want += " (unreleased)"
	}
	if got := in(t, "../..", "grep", "-m1", "^[0-9]", "CHANGELOG.rst"); got != want {
		t.Errorf("the changelog begins with %q, want %q", got, want)
	}
}
