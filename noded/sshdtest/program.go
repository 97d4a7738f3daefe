package sshdtest

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// Program writes a fake sshd script to path. When run with -V, the script prints the given version.
// Otherwise it imitates sshd -T by printing a file, whose path is config.
func Program(t *testing.T, path, version, config string) {
	t.Helper()
	WriteScript(t, path, fmt.Sprintf("#!/bin/sh\ncase \"$*\" in -V) echo '%s' >&2; exit 1;; esac\ncat '%s'\n", version, config))
}

// Matching writes a script to path that imitates sshd -T for a configuration with a Match block. The
// parameters matched and others are the script's output: one for logins from the given address, and
// one for all other logins.
//
// While a file named "broken" exists in the returned directory, the script fails with a configuration
// error. The script appends the arguments of each query to the file "asked" in that directory.
func Matching(t *testing.T, path string, from netip.Addr, matched, others string) (dir string) {
	t.Helper()
	dir = t.TempDir()
	write(t, filepath.Join(dir, "matched"), []byte(matched))
	write(t, filepath.Join(dir, "others"), []byte(others))

	WriteScript(t, path, fmt.Sprintf(`#!/bin/sh
case "$*" in -V) echo 'OpenSSH_9.2p1' >&2; exit 1;; esac
[ -e '%[1]s/broken' ] && { echo 'line 1: Bad configuration option: broken' >&2; exit 255; }
echo "$*" >>'%[1]s/asked'
echo "debug3: checking syntax for 'Match Address %[2]s'" >&2
echo 'strictmodes yes'
case "$*" in *,addr=%[2]s,*) cat '%[1]s/matched';; *) cat '%[1]s/others';; esac
`, dir, from))
	return dir
}

// WriteScript atomically creates or replaces the executable file path with the content text. It blocks
// forks while it writes: a child process would inherit the open file, and executing the file would then
// fail with ETXTBSY.
func WriteScript(t *testing.T, path, text string) {
	t.Helper()
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	if err := os.WriteFile(path+".new", []byte(text), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(path+".new", path); err != nil {
		t.Fatal(err)
	}
}
