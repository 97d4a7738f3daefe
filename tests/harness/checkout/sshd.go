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

	"rolekey/tests/harness/suite"
)

// sshdVariable is the environment variable with the path of the sshd that tests and devcluster use. The
// value noSSHD means that no sshd is available.
const (
	sshdVariable = "ROLEKEY_SSHD"
	noSSHD       = "none"
)

// FindSSHD returns the path of an sshd: the value of $ROLEKEY_SSHD, or else the installed sshd. If
// there is neither, it downloads the distribution's OpenSSH packages into .cache. It stores the outcome
// in $ROLEKEY_SSHD, so that child processes do not repeat a failed download.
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
		// Do not cache the test result, or the test would remain skipped after sshd is installed.
		DisableTestCache()
		return "", errors.Join(fmt.Errorf("there is no sshd, and %w", err), os.Setenv(sshdVariable, noSSHD))
	}
	return path, os.Setenv(sshdVariable, path)
}

// RequireSSHD is like FindSSHD, but skips the test if no sshd is available.
func RequireSSHD(t testing.TB) string {
	t.Helper()
	path, err := FindSSHD()
	if err != nil {
		suite.ReportMissing(t, "%v", err)
	}
	return path
}

// installers lists the command that installs OpenSSH for each package manager. The first command is
// suggested if none of the package managers is found.
var installers = []string{
	"apt-get update && apt-get install openssh-server",
	"dnf install openssh-server openssh-clients",
	"zypper install openssh",
	"pacman -S openssh",
	"apk add openssh",
}

// FormatSSHNotice returns a notice that SSH was not tested, with instructions for installing sshd. The
// parameter cause is the error from FindSSHD. The demo and the tests print the notice both when
// they start and when they finish.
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

// UseDownloadedSSHD returns the path of the sshd that FindSSHD has downloaded into the given source
// tree, or an error if no sshd was downloaded. It also appends the directory of the other downloaded
// OpenSSH programs to $PATH.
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
