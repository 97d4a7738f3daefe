package buildinfo

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"testing"
)

func TestVersionOfSource(t *testing.T) {
	const unwritten = "$Format:%ct$\n"
	recorded := []debug.BuildSetting{{Key: "vcs.revision", Value: "0123456789abcdef"}, {Key: "vcs.time", Value: "2026-12-26T21:30:00Z"}}
	for _, c := range []struct {
		file, archived string
		settings       []debug.BuildSetting
		want           string
	}{
		{"0.4.0~dev\n", unwritten, recorded, "0.4.0~dev.20261226213000"},
		{"0.4.0~dev\n", "1800000000\n", recorded, "0.4.0~dev.20270115080000"}, // the archive lies in another repository
		{"0.4.0~dev\n", unwritten, nil, "0.4.0~dev"},
		{"0.4.0~rc1\n", unwritten, recorded, "0.4.0~rc1"},
		{"0.4.0\n", "1800000000\n", recorded, "0.4.0"},
	} {
		if got := formatVersion(c.file, findCommitTime(c.archived, c.settings)); got != c.want {
			t.Errorf("%q, archived %q, %v: %q, want %q", c.file, c.archived, c.settings, got, c.want)
		}
	}
}

// The Makefile sets this variable by its name. If only the name here changed, the version
// would be missing without an error.
func TestLinkerSetsVersion(t *testing.T) {
	if want := os.Getenv("BUILDINFO_WANT"); want != "" {
		if got := Version(); got != want {
			t.Fatalf("Version() = %q, want %q", got, want)
		}
		return
	}
	bin := filepath.Join(t.TempDir(), "child.test")
	build := exec.Command("go", "test", "-c", "-trimpath", "-o", bin, "-ldflags=-X rolekey/internal/buildinfo.version=v9-test", ".")
	build.Env = append(os.Environ(), "CGO_ENABLED=0") // as make builds, so that the libraries are there
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build: %v\n%s", err, out)
	}
	run := exec.Command(bin, "-test.run=^TestLinkerSetsVersion$")
	run.Env = append(os.Environ(), "BUILDINFO_WANT=v9-test")
	if out, err := run.CombinedOutput(); err != nil {
		t.Fatalf("run: %v\n%s", err, out)
	}
}
