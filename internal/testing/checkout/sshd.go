package checkout

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"rolekey/internal/testing/suite"
)

// sshdVariable names the sshd of tests and of devcluster.
const sshdVariable = "ROLEKEY_SSHD"

// FindSSHD returns the sshd that $ROLEKEY_SSHD names, or else that of the machine. If there is
// none, it unpacks the system's packages into .cache. It sets the variable for child processes.
func FindSSHD() (string, error) {
	if path := os.Getenv(sshdVariable); path != "" {
		return filepath.Abs(path)
	}
	path, err := fetchSSHDOnce()
	if err != nil {
		DisableTestCache() // or the skip would outlast the installation of sshd
		return "", err
	}
	return path, os.Setenv(sshdVariable, path)
}

// RequireSSHD is FindSSHD for a test, which is skipped if no sshd is available.
func RequireSSHD(t testing.TB) string {
	t.Helper()
	path, err := FindSSHD()
	if err != nil {
		suite.ReportMissing(t, "%v", err)
	}
	return path
}

var fetchSSHDOnce = sync.OnceValues(fetchSSHD)

func fetchSSHD() (string, error) {
	const installed = "/usr/sbin/sshd"
	if _, err := os.Stat(installed); err == nil {
		return installed, nil
	}
	root, err := FindRoot()
	if err != nil {
		return "", fmt.Errorf("sshd is not installed, and %w", err)
	}
	lock, err := acquireLock(root, "openssh")
	if err != nil {
		return "", err
	}
	defer lock.Close()
	var messages strings.Builder
	cmd := exec.Command(filepath.Join(root, "tools/install/fetch-sshd.sh"))
	cmd.Stderr = &messages
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("sshd is not installed: %w\n%s", err, strings.TrimSpace(messages.String()))
	}
	// The script has unpacked the client, too, if the machine lacks it.
	clients := filepath.Join(root, ".cache/openssh/usr/bin")
	return strings.TrimSpace(string(out)), os.Setenv("PATH", os.Getenv("PATH")+":"+clients)
}
