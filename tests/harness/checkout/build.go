package checkout

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"rolekey/tests/harness/suite"
)

// Artifact is a set of programs or packages that the Makefile builds for tests. Each artifact has its
// own directory under bin/test.
type Artifact struct {
	name     string
	makeArgs []string

	once sync.Once
	dir  string
	err  error
}

// withSlack is the make argument that extends the daemons' short timeouts by 3 seconds; see package
// slack.
const withSlack = "LDFLAGS=-X rolekey/internal/slack.linked=3s"

var (
	// Programs are the programs as they are shipped.
	Programs = &Artifact{name: "programs", makeArgs: []string{"programs"}}
	// LabPrograms are the programs built with longer timeouts, so that tests do not time out on a busy
	// machine.
	LabPrograms = &Artifact{name: "lab", makeArgs: []string{"programs", withSlack}}
	// RacePrograms are LabPrograms with the race detector, which needs a C compiler.
	RacePrograms = &Artifact{name: "race", makeArgs: []string{
		"programs", "PROGRAMS=rolekey", withSlack, "CGO_ENABLED=1", RaceExperiment,
		"GOFLAGS=" + strings.Join(ListRaceFlags(), " "),
	}}
	// Packages are the two Debian packages, in the subdirectory packages.
	Packages = &Artifact{name: "debian", makeArgs: []string{"deb", "deb-client", "PROGRAMS=rolekey"}}
	// RPM is the RPM package for nodes, without the HTML manual, in the subdirectory packages.
	RPM = &Artifact{name: "rpm", makeArgs: []string{"rpm", "PROGRAMS=rolekey", "SPHINX="}}
	// ARM64Program is the program rolekey for arm64.
	ARM64Program = &Artifact{name: "arm64", makeArgs: []string{"programs", "PROGRAMS=rolekey", "GOARCH=arm64"}}
)

// RaceExperiment is the environment variable that a build with [ListRaceFlags] needs. Without it, the
// libraries that are not instrumented allocate small objects without telling the race detector. The
// detector then reports a race between such an object and the previous user of its memory.
const RaceExperiment = "GOEXPERIMENT=nosizespecializedmalloc"

// ListRaceFlags returns the go command's flags for building with the race detector. To save time, they
// exclude purely computational libraries from instrumentation, and disable the checks of unsafe
// pointers, which Rolekey uses only in test code.
func ListRaceFlags() []string {
	flags := []string{"-race", "-gcflags=all=-d=checkptr=0"}
	for _, library := range []string{
		"crypto/internal/fips140/edwards25519/...", "crypto/internal/fips140/nistec/...",
		"crypto/internal/fips140/bigmod", "crypto/internal/fips140/mlkem",
		"golang.org/x/crypto/blowfish", "golang.org/x/crypto/scrypt", "golang.org/x/crypto/argon2", "encoding/base64",
	} {
		flags = append(flags, "-gcflags="+library+"=-race=false")
	}
	return flags
}

// Build returns the artifact's directory, after building the artifact if any source file has changed
// since the last build. Only the first call in a process checks the source tree; later calls return the
// same result.
func (a *Artifact) Build() (string, error) {
	DisableTestCache()
	a.once.Do(func() {
		var root string
		if root, a.err = FindRoot(); a.err == nil {
			a.dir, a.err = a.buildIn(root)
		}
	})
	return a.dir, a.err
}

// MustBuild is like Build, but fails the test on an error.
func (a *Artifact) MustBuild(t testing.TB) string {
	t.Helper()
	suite.RequirePrograms(t, "make")
	dir, err := a.Build()
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

func (a *Artifact) buildIn(root string) (string, error) {
	lock, err := acquireLock(root, a.name)
	if err != nil {
		return "", err
	}
	defer lock.Close()

	sources, err := hashSources(root)
	if err != nil {
		return "", fmt.Errorf("read the source tree: %w", err)
	}

	bin := filepath.Join("bin", "test", a.name)
	dir := filepath.Join(root, bin)
	stamp := filepath.Join(dir, "sources.sha256")
	if built, err := os.ReadFile(stamp); err == nil && string(built) == sources {
		return dir, nil
	}

	// Remove the old packages, and the stamp file that identifies the sources of the last build. A
	// package's file name contains its version, so a new build would not overwrite the old package.
	// Programs are not removed but replaced in place, because a running test cluster may start them at
	// any time.
	for _, outdated := range []string{stamp, filepath.Join(dir, "packages")} {
		if err := os.RemoveAll(outdated); err != nil {
			return "", err
		}
	}

	cmd := exec.Command("make", slices.Concat([]string{"-s", "BIN=" + bin}, a.makeArgs)...)
	// Reset the build variables, so that the artifact does not depend on how the test itself was built
	// or started.
	cmd.Dir, cmd.Env = root, append(os.Environ(), "MAKEFLAGS=", "GOFLAGS=", "LDFLAGS=", "CGO_ENABLED=0", "VERSION=")
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build %s: %w\n%s", bin, err, out)
	}
	return dir, os.WriteFile(stamp, []byte(sources), 0o644)
}

// HashTree returns a hash of Go's version, and of all files of the source tree at root.
func HashTree(root string) (string, error) {
	return hashFiles(root, func(string) bool { return true })
}

// hashSources is like HashTree, but covers only the files that a build may read.
func hashSources(root string) (string, error) {
	return hashFiles(root, func(path string) bool { return !strings.HasSuffix(path, "_test.go") })
}

func hashFiles(root string, includes func(path string) bool) (string, error) {
	sum := sha256.New()
	fmt.Fprintln(sum, runtime.Version())

	tree := os.DirFS(root)
	err := fs.WalkDir(tree, ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() && slices.Contains([]string{".git", ".cache", "bin"}, path) {
			return fs.SkipDir
		}

		info, err := fs.Stat(tree, path) // fails for dangling symlinks, such as editors' lock files
		if err != nil || !info.Mode().IsRegular() || !includes(path) {
			return nil
		}

		content, err := fs.ReadFile(tree, path)
		fmt.Fprintf(sum, "%q %v %x\n", path, info.Mode(), sha256.Sum256(content))
		return err
	})
	return fmt.Sprintf("%x\n", sum.Sum(nil)), err
}
