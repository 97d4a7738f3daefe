package qemu

import (
	"crypto/sha256"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"rolekey/tests/harness/checkout"
)

//go:embed image.sh
var imageScript string

// Options describes a machine. Those with the same release and packages share an image.
type Options struct {
	Debian   int      // 12 or 13
	TPM      bool     // a TPM 2.0 by swtpm, and the libraries that systemd needs for it
	SELinux  bool     // Debian's policy, with the modules that image.sh lists, enforcing; auditd logs denials
	AppArmor bool     // the profiles of the installed packages, enforced
	Packages []string // more of Debian's packages
}

var suites = map[int]string{12: "bookworm", 13: "trixie"}

// listPackages returns the packages of the system, beyond the essential ones.
func (o Options) listPackages() string {
	packages := append([]string{
		"age", "ca-certificates", "dbus", "iproute2", "kmod", "libpam-systemd", "linux-image-cloud-amd64",
		"openssh-server", "procps", "sudo", "systemd", "systemd-sysv", "tiny-initramfs", "udev",
	}, o.Packages...)
	if o.TPM {
		packages = append(packages, "tpm2-tools") // the names of the libraries differ between releases
	}
	if o.SELinux {
		packages = append(packages, "auditd", "policycoreutils", "selinux-policy-default", "selinux-utils")
	}
	if o.AppArmor {
		packages = append(packages, "apparmor")
	}
	slices.Sort(packages)
	return strings.Join(slices.Compact(packages), ",")
}

// ensureImage returns the folder of the image, and makes it if it is missing.
func ensureImage(t testing.TB, o Options) string {
	t.Helper()
	suite, ok := suites[o.Debian]
	if !ok {
		t.Fatalf("Debian %d is not supported", o.Debian)
	}
	sum := sha256.Sum256([]byte(imageScript + o.listPackages()))
	dir := filepath.Join(checkout.MustFindRoot(t), ".cache", "qemu", fmt.Sprintf("%s-%x", suite, sum[:6]))
	must(t, os.MkdirAll(filepath.Dir(dir), 0o700))
	lock, err := os.Create(dir + ".lock")
	must(t, err)
	defer lock.Close()
	must(t, syscall.Flock(int(lock.Fd()), syscall.LOCK_EX))
	if _, err := os.Stat(dir); errors.Is(err, os.ErrNotExist) {
		must(t, buildImage(dir, suite, o.listPackages()))
	}
	return dir
}

func buildImage(dir, suite, packages string) error {
	mirror, err := findMirror()
	if err != nil {
		return err
	}
	unfinished := dir + ".new"
	if err := errors.Join(os.RemoveAll(unfinished), os.Mkdir(unfinished, 0o755)); err != nil {
		return err
	}
	cmd := exec.Command("bash", "-c", imageScript, "image", unfinished, suite, mirror, packages)
	// What mmdebstrap mounts ends with it, so the folder is safe to delete after any failure.
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("install Debian %s: %w\n%s", suite, err, out)
	}
	return os.Rename(unfinished, dir)
}

// findMirror reads Debian's mirror from the host's settings.
func findMirror() (string, error) {
	out, err := exec.Command("apt-get", "indextargets", "--format", "$(REPO_URI)", "Identifier: Packages").Output()
	if err != nil {
		return "", fmt.Errorf("ask apt for its mirror: %w", err)
	}
	for uri := range strings.FieldsSeq(string(out)) {
		if strings.HasSuffix(strings.TrimSuffix(uri, "/"), "/debian") {
			return uri, nil
		}
	}
	return "", errors.New("apt has no mirror of Debian; run apt-get update")
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
