package openssh

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"rolekey/tests/harness/suite"
)

// releases are the oldest and the newest OpenSSH that conda-forge has.
var releases = []string{"8.7", "10.5"}

// fetchSSHD installs a release into .cache unless it is there, and returns the path of its sshd.
func fetchSSHD(t *testing.T, release string) string {
	t.Helper()
	cache := filepath.Join("..", "..", "..", ".cache")
	must(t, os.MkdirAll(cache, 0o755))
	cache, err := filepath.Abs(cache)
	must(t, err)
	cache, err = filepath.EvalSymlinks(cache) // sshd has the paths of its helpers built in
	must(t, err)
	prefix := filepath.Join(cache, "openssh-"+release)
	sshd, done := filepath.Join(prefix, "bin", "sshd"), filepath.Join(prefix, "complete")
	if _, err := os.Stat(done); err == nil {
		return sshd
	}
	if _, err := exec.LookPath("micromamba"); err != nil {
		suite.ReportMissing(t, "micromamba fetches OpenSSH %s: %v", release, err)
	}
	must(t, os.RemoveAll(prefix))
	create := exec.CommandContext(t.Context(), "micromamba", "create", "--quiet", "--yes", "--prefix", prefix, "--channel", "conda-forge", "openssh="+release)
	if out, err := create.CombinedOutput(); err != nil {
		t.Fatalf("fetch OpenSSH %s: %v\n%s", release, err, out)
	}
	must(t, os.WriteFile(done, nil, 0o644))
	return sshd
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
