package suite

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"syscall"
	"testing"
)

// Privilege is something that a machine may deny to the account that runs the tests.
type Privilege int

const (
	// RootNamespaces is the privilege of running as root with permission to create mounts and
	// namespaces. Root in an ordinary container lacks it.
	RootNamespaces Privilege = iota
	// UserNamespaces is the privilege of creating a user namespace and mounting file systems in it.
	UserNamespaces
)

// RequirePrivilege skips or fails the test, as ReportMissing does, if this machine does not grant the
// privilege p.
func RequirePrivilege(t testing.TB, p Privilege) {
	t.Helper()
	if err := probeMachine()[p]; err != nil {
		ReportMissing(t, "%v", err)
	}
}

// probeMachine returns an error for each Privilege that this machine denies. It finds out by trying to
// use each privilege, because capabilities, seccomp, security modules and sysctls can all forbid it.
var probeMachine = sync.OnceValue(func() map[Privilege]error {
	denied := map[Privilege]error{}
	if os.Geteuid() != 0 {
		denied[RootNamespaces] = errors.New("needs root")
	} else if err := tryNamespaces(syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWPID}); err != nil {
		denied[RootNamespaces] = fmt.Errorf("root may not create namespaces here: %w", err)
	}
	if err := tryNamespaces(syscall.SysProcAttr{
		Cloneflags:  syscall.CLONE_NEWUSER,
		UidMappings: []syscall.SysProcIDMap{{HostID: os.Geteuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{HostID: os.Getegid(), Size: 1}},
	}); err != nil {
		denied[UserNamespaces] = fmt.Errorf("user namespaces are not allowed here: %w", err)
	}
	return denied
})

// tryNamespaces checks that a process can be started in the new namespaces that attr requests, plus a
// new mount namespace.
func tryNamespaces(attr syscall.SysProcAttr) error {
	attr.Unshareflags = syscall.CLONE_NEWNS // with Unshareflags, Go also calls mount(2), so that is tested too
	cmd := exec.Command("/bin/sh", "-c", ":")
	cmd.SysProcAttr = &attr
	err := cmd.Run()
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		return errno
	}
	return err
}
