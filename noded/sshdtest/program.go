package sshdtest

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// Program writes a fake sshd script to path. The script prints version when run with -V. Otherwise it
// prints the content of the file config, in place of the output of sshd -T.
func Program(t *testing.T, path, version, config string) {
	t.Helper()
	WriteScript(t, path, fmt.Sprintf("#!/bin/sh\ncase \"$*\" in -V) echo '%s' >&2; exit 1;; esac\ncat '%s'\n", version, config))
}

// Matching writes a script to path that imitates sshd -T for a configuration with a Match block. The
// script prints matched for logins from the address from, and others for all other logins. While a file
// named "broken" exists in the returned directory, it fails with a configuration error. It appends the
// arguments of each query to the file "asked" there.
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
