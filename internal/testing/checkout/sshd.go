package checkout

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"rolekey/internal/testing/suite"
)

// sshdVariable names the sshd of tests and of devcluster. The value noSSHD says that there is none.
const (
	sshdVariable = "ROLEKEY_SSHD"
	noSSHD       = "none"
)

// FindSSHD returns the sshd that $ROLEKEY_SSHD names, or else that of the machine. If there is
// none, it downloads the system's packages into .cache. It sets the variable for child processes,
// so they do not repeat a download that has failed.
func FindSSHD() (string, error) {
	switch path := os.Getenv(sshdVariable); path {
	case "":
	case noSSHD:
		return "", errors.New("there is no sshd")
	default:
		return filepath.Abs(path)
	}
	path, err := fetchSSHDOnce()
	if err != nil {
		DisableTestCache() // or the skip would outlast the installation of sshd
		return "", errors.Join(fmt.Errorf("there is no sshd, and %w", err), os.Setenv(sshdVariable, noSSHD))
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

// installers has the command that installs OpenSSH with each package manager. The first is the default.
var installers = []string{
	"apt-get update && apt-get install openssh-server",
	"dnf install openssh-server openssh-clients",
	"zypper install openssh",
	"pacman -S openssh",
	"apk add openssh",
}

// FormatSSHNotice returns what the demo and the tests print first and last after an error of FindSSHD.
func FormatSSHNotice(cause error) string {
	install := installers[0]
	for _, command := range installers {
		if _, err := exec.LookPath(strings.Fields(command)[0]); err == nil {
			install = command
			break
		}
	}
	return fmt.Sprintf("SSH was not tried: %v. To install sshd, run as root:\n    %s\n", cause, install)
}

// UseDownloadedSSHD returns the sshd that FindSSHD has downloaded into the source tree at root, if any.
// It appends the programs that came with it to $PATH.
func UseDownloadedSSHD(root string) (string, error) {
	dir := filepath.Join(root, ".cache", "openssh")
	path := filepath.Join(dir, "bin", "sshd")
	if _, err := os.Stat(path); err != nil {
		return "", err
	}
	return path, os.Setenv("PATH", os.Getenv("PATH")+":"+filepath.Join(dir, "tools"))
}

var fetchSSHDOnce = sync.OnceValues(fetchSSHD)

func fetchSSHD() (string, error) {
	const installed = "/usr/sbin/sshd"
	if _, err := os.Stat(installed); err == nil {
		return installed, nil
	}
	root, err := FindRoot()
	if err != nil {
		return "", err
	}
	lock, err := acquireLock(root, "openssh")
	if err != nil {
		return "", err
	}
	defer lock.Close()
	const script = "tools/install/fetch-sshd.sh"
	if out, err := exec.Command(filepath.Join(root, script)).CombinedOutput(); err != nil {
		text := strings.TrimSpace(err.Error() + "\n" + string(out))
		return "", fmt.Errorf("%s failed: %s", script, text[strings.LastIndex(text, "\n")+1:])
	}
	return UseDownloadedSSHD(root)
}
