package install

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"rolekey/tests/harness/suite"
)

// newSigningKey returns the path of a new private SSH key. The public key has the suffix ".pub".
func newSigningKey(t *testing.T) string {
	t.Helper()
	suite.Require(t, suite.Slow)
	suite.RequirePrograms(t, "ssh-keygen")
	dir := t.TempDir()
	in(t, dir, "ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "release key", "-f", "key")
	return filepath.Join(dir, "key")
}

// readPrintedCommands returns the console block of install.rst that contains words, without its prompts.
func readPrintedCommands(t *testing.T, words string) string {
	t.Helper()
	blocks := regexp.MustCompile(`code-block:: console\n\n((?:    .*\n)+)`)
	for _, block := range blocks.FindAllStringSubmatch(read(t, "../../docs/install.rst"), -1) {
		if strings.Contains(block[1], words) {
			return regexp.MustCompile(`(?m)^    \$ `).ReplaceAllString(block[1], "")
		}
	}
	t.Fatalf("install.rst has no command with %q", words)
	return ""
}

// checkDownload runs the commands of "Check a download" in dir, for a user who trusts the public half of
// key. It returns their output, and whether they accepted the download.
func checkDownload(t *testing.T, dir, key string) (output string, ok bool) {
	t.Helper()
	home := t.TempDir()
	in(t, home, "cp", key+".pub", "packager.pub")

	// Like a user's terminal, the shell goes on after a command has failed.
	cmd := exec.Command("bash", "-c", readPrintedCommands(t, "ssh-keygen -Y verify"))
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "HOME="+home)
	out, err := cmd.CombinedOutput()

	saysSigned := strings.HasSuffix(string(out), "\nAll files are signed.\n")
	if saysSigned != (err == nil) {
		t.Errorf("the exit status (%v) and the last line disagree:\n%s", err, out)
	}
	return string(out), saysSigned
}

// newUnsignedRelease returns a folder with files that are named like those of a release.
func newUnsignedRelease(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	in(t, dir, "sh", "-c", `for f in rolekey_1.0_amd64.deb rolekey-client_1.0_amd64.deb modules.txt; do echo "$f" >"$f"; done`)
	return dir
}

// TestDownloadCheckAcceptsOnlyWhatThePackagerSigned signs a release, changes the download in one way, and
// runs the check of install.rst as printed. Each script has the packager's key in $1, and another one in $2.
func TestDownloadCheckAcceptsOnlyWhatThePackagerSigned(t *testing.T) {
	packager, foreign := newSigningKey(t), newSigningKey(t)
	const (
		change = "echo >>rolekey_1.0_amd64.deb; "
		sum    = "sha256sum rolekey* modules.txt >SHA256SUMS; "
		sign   = "rm SHA256SUMS.sig; ssh-keygen -q -Y sign "
	)

	for _, c := range []struct {
		name, script string
		want         bool
	}{
		{"whole release", "true", true},
		{"one package", "rm rolekey-client* modules.txt", true},
		{"changed package", change, false},
		{"changed package and checksums", change + sum, false},
		{"foreign key", sign + `-f "$2" -n rolekey-release SHA256SUMS`, false},
		{"foreign key that comes with the download", sign + `-f "$2" -n rolekey-release SHA256SUMS; cp "$2.pub" packager.pub`, false},
		{"signature for another purpose", sign + `-f "$1" -n file SHA256SUMS`, false},
		{"no signature", "rm SHA256SUMS.sig", false},
		{"added package", "echo >rolekey_1.1_amd64.deb", false},
		{"renamed package", "mv rolekey_1.0_amd64.deb rolekey_1.1_amd64.deb", false},
		{"no file", "rm rolekey* modules.txt", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := newUnsignedRelease(t)
			in(t, ".", "package/sign.sh", dir, packager)
			in(t, dir, "sh", "-ec", c.script, "sh", packager, foreign)

			if out, got := checkDownload(t, dir, packager); got != c.want {
				t.Errorf("accepted: got %t, want %t\n%s", got, c.want, out)
			}
		})
	}
}

// TestUnsignedReleaseSaysSo: without a key, the release has checksums, and no signature of an earlier run.
// A key that cannot sign is an error.
func TestUnsignedReleaseSaysSo(t *testing.T) {
	key := newSigningKey(t)
	for given, wantError := range map[string]bool{"": false, "/dev/null": true} {
		dir := newUnsignedRelease(t)
		in(t, ".", "package/sign.sh", dir, key)

		out, err := exec.Command("package/sign.sh", dir, given).CombinedOutput()
		if (err != nil) != wantError || !strings.Contains(string(out), " is unsigned.") {
			t.Errorf("key %q: got %v, want an error: %t\n%s", given, err, wantError, out)
		}
		if _, err := os.Stat(filepath.Join(dir, "SHA256SUMS.sig")); err == nil {
			t.Errorf("key %q: the release has a signature", given)
		}
		in(t, dir, "sha256sum", "--check", "SHA256SUMS")
	}
}
