// Package selinux gives new files the labels that the SELinux policy specifies, and finds wrong labels
// that prevent sshd or a service from accessing Rolekey's files.
//
// It queries the policy through matchpathcon(8) and restorecon(8), so the administrator's local rules
// (semanage fcontext) are respected. If SELinux is disabled, it does nothing and starts no program. All
// functions may be called concurrently.
package selinux

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

const (
	enforceFile = "/sys/fs/selinux/enforce"
	attribute   = "security.selinux"
	// toolTimeout is the timeout for one run of matchpathcon or restorecon, each of which reads all file
	// contexts of the policy.
	toolTimeout = 30 * time.Second
)

// Enabled reports whether SELinux is enforcing or permissive.
func Enabled() bool {
	_, err := os.Stat(enforceFile)
	return err == nil
}

// Enforcing reports whether SELinux denies what its policy does not allow.
func Enforcing() bool {
	text, err := os.ReadFile(enforceFile)
	return err == nil && strings.TrimSpace(string(text)) == "1"
}

// label is a security context: user, role, type, and perhaps a level.
type label string

// typeName returns the type field of the label, which determines who may access a file. It returns ""
// if the label has no type.
func (l label) typeName() string {
	if parts := strings.SplitN(string(l), ":", 4); len(parts) >= 3 {
		return parts[2]
	}
	return ""
}

// readLabel returns the label that a file has. It does not follow a symbolic link.
func readLabel(path string) (label, error) {
	buf := make([]byte, 4096)
	n, err := unix.Lgetxattr(path, attribute, buf)
	if err != nil {
		return "", &os.PathError{Op: "read SELinux label of", Path: path, Err: err}
	}
	return label(strings.TrimRight(string(buf[:n]), "\x00")), nil
}

// lookUpLabel returns the SELinux label that the policy specifies for path, which need not exist. kind
// is "file", "dir" or "sock_file". If the policy has no rule for path, the returned label has no type
// field.
func lookUpLabel(ctx context.Context, path, kind string) (label, error) {
	out, err := runTool(ctx, "matchpathcon", "-n", "-m", kind, "--", path)
	return label(strings.TrimSpace(out)), err
}

// runTool runs an SELinux utility and returns its standard output. It looks in /usr/sbin and then
// /sbin, which covers all distributions.
func runTool(ctx context.Context, name string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, toolTimeout)
	defer cancel()

	path := filepath.Join("/usr/sbin", name)
	if _, err := os.Stat(path); err != nil {
		path = filepath.Join("/sbin", name)
	}

	cmd := exec.CommandContext(ctx, path, args...)
	var complaint strings.Builder
	cmd.Env = []string{"LC_ALL=C"}
	cmd.Stderr = &complaint

	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %.300s", name, err, strings.TrimSpace(complaint.String()))
	}
	return string(out), nil
}
