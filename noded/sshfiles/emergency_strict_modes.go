package sshfiles

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"rolekey/internal/report/readiness"
	"rolekey/noded/sshd"
	"rolekey/sshkeys"
)

// judgeFile checks whether sshd would use the key file f as it is. It assumes no repair, because noded
// repairs only the file with the cluster's block, and only while the machine is a node. A missing file
// passes.
//
// Like sshd's StrictModes, judgeFile follows symbolic links. It then checks the file and each directory
// above it, up to the account's home or, for a file elsewhere, up to "/".
func judgeFile(f sshkeys.File) outcome {
	if denying := sshd.ListUnreadable(f); len(denying) > 0 {
		return outcome{KeyRefused, readiness.CauseFile, fmt.Sprintf("%s cannot read %s", f.Account.Name, denying[0])}
	}

	path, err := filepath.EvalSymlinks(f.Path)
	if f.Lax || err != nil { // reading the file reports the error
		return passed
	}

	home, _ := filepath.EvalSymlinks(f.Account.Home) // without a home, sshd checks up to "/"
	worst := judgePath(path, f.Account)
	for path != home && path != filepath.Dir(path) {
		path = filepath.Dir(path)
		worst = worst.and(judgePath(path, f.Account))
	}
	return worst
}

// judgePath checks the owner and the mode of one file or directory.
func judgePath(path string, a sshkeys.Account) outcome {
	info, err := os.Stat(path)
	if err != nil {
		return outcome{KeyUnsure, readiness.CauseFile, err.Error()}
	}

	mode := info.Mode().Perm()
	st, hasOwner := info.Sys().(*syscall.Stat_t)
	switch {
	case hasOwner && st.Uid != 0 && int(st.Uid) != a.UID:
		return outcome{KeyRefused, readiness.CauseFile, fmt.Sprintf("%s belongs to uid %d", path, st.Uid)}
	case mode&0o002 != 0:
		return outcome{KeyRefused, readiness.CauseFile, fmt.Sprintf("%s has mode %04o", path, mode)}
	case mode&0o020 != 0:
		// Debian's sshd accepts a group's write permission if the owner is the group's only member.
		return outcome{KeyUnsure, readiness.CauseFile, fmt.Sprintf("%s has mode %04o", path, mode)}
	}
	return passed
}
