package seal

import (
	"errors"
	"path/filepath"
	"runtime"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"rolekey/internal/atomicfile"
)

// breakFlock makes flock fail for the test's goroutine, as on a file system without locks.
func breakFlock(t *testing.T) {
	t.Helper()
	runtime.LockOSThread() // never unlocked, so no other goroutine gets the thread with the filter
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		t.Fatal(err)
	}

	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // the number of the system call
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: unix.SYS_FLOCK, Jf: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ERRNO | uint32(unix.ENOLCK)},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	_, _, errno := unix.Syscall(unix.SYS_PRCTL, unix.PR_SET_SECCOMP, unix.SECCOMP_MODE_FILTER, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		t.Fatalf("install a seccomp filter: %v", errno)
	}
}

// Without the lock, two processes could each create a keyring, and one would lose its key.
func TestNoKeyringWithoutFolderLock(t *testing.T) {
	breakFlock(t)
	path := filepath.Join(t.TempDir(), "keyring")
	_, err := Ensure(path, ours)
	if exists := atomicfile.Exists(path); exists || !errors.Is(err, unix.ENOLCK) {
		t.Errorf("got %v and a file: %t, want %v and none", err, exists, unix.ENOLCK)
	}
}
