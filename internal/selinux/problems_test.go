package selinux

import (
	"os/exec"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	_ "rolekey/tests/harness/seeded"
)

// tests/systems/selinux runs the rest of the package on a kernel with SELinux.

func TestParseMismatchesReadsAnyPath(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		path := "/" + strings.Join(rapid.SliceOf(rapid.SampledFrom([]string{"a", " from ", " to ", " ", ":", "/", "ä"})).Draw(t, "parts"), "")
		level := rapid.SampledFrom([]string{"", ":s0", ":s0:c1,c2"}).Draw(t, "level")
		out := "/x not reset as customized by admin to u:r:container_file_t:s0\n" +
			"Would relabel " + path + " from u:object_r:tmp_t" + level + " to u:object_r:etc_t" + level + "\n"
		if got, want := parseMismatches(out), []mismatch{{path, "tmp_t", "etc_t"}}; !slices.Equal(got, want) {
			t.Fatalf("got %q, want %q", got, want)
		}
	})
}

func TestRemedyPassesPathsUnchanged(t *testing.T) {
	problems := describeMismatches([]mismatch{{path: "/root/.ssh"}, {path: "/it's $HOME/*;`x`"}})
	out, err := exec.Command("sh", "-c", `restorecon() { printf '%s\n' "$@"; }; `+problems[0].Remedy).Output()
	if want := "/root/.ssh\n/it's $HOME/*;`x`\n"; err != nil || string(out) != want {
		t.Errorf("%s passes %q, %v", problems[0].Remedy, out, err)
	}
}
