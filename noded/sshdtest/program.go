package sshdtest

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// Program makes path a program that answers questions as sshd does: with a version, and with
// the content of the file config as its configuration.
func Program(t *testing.T, path, version, config string) {
	t.Helper()
	WriteScript(t, path, fmt.Sprintf("#!/bin/sh\ncase \"$*\" in -V) echo '%s' >&2; exit 1;; esac\ncat '%s'\n", version, config))
}

// Matching makes path a program that answers like an sshd with a Match block: it gives one
// answer for logins from the address, and another one for all others. While the file broken
// is in dir, it complains about its configuration. It writes each question as a line into the
// file asked in dir.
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

// WriteScript makes path a program with this text, and replaces an earlier one atomically. No
// process starts meanwhile: it would inherit the open file, and running that would fail with
// ETXTBSY.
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
