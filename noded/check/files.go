package check

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"rolekey/internal/atomicfile"
	"rolekey/noded/sshd"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// checkFiles checks that noded can write to its own directories and to the SSH files that it manages.
func checkFiles(ctx context.Context, m *Machine, r *result) {
	checkOwnFolders(m, r)
	if m.SSH == nil {
		return
	}

	set, err := m.SSH.Server.Current(ctx)
	if err != nil {
		r.addUnchecked(UnknownKeyFiles)
		return
	}
	checkKeyFiles(m, set, r)

	var files []string
	if !m.SSH.NoReach {
		files = []string{set.KnownHosts.Path, m.Paths.SSHDropIn()}
	}
	if !atomicfile.Missing(filepath.Dir(m.Paths.SSHDAuthInfo())) {
		files = append(files, m.Paths.SSHDAuthInfo())
	}

	for _, path := range files {
		if err := probeFile(path); err != nil {
			r.addFinding(rpc.CheckError, fmt.Sprintf("noded cannot write %s: %v", path, err), m.adviseOnWrite(filepath.Dir(path), err))
		}
	}
}

func checkKeyFiles(m *Machine, set *sshd.Settings, r *result) {
	works := len(set.Targets) > 0
	for _, f := range set.Targets {
		if err := ProbeKeyFile(f); err != nil {
			works = false
			r.addFinding(rpc.CheckError, err.Error(), m.adviseOnKeyFile(f, err))
		}
	}

	for _, f := range set.Others {
		// Report unreadable key files only inside the account's home directory. A file elsewhere may be
		// meant for root alone.
		if err := probeReading(f); err != nil && isWithin(f.Path, f.Account.Home) {
			r.addFinding(rpc.CheckError, err.Error(), adviseOnReading(f))
		}
	}

	// The findings below advise deleting the cluster's keys from symlinked files. Skip that advice if
	// noded's own key files are faulty, because the symlinked files may then be the only way to log in.
	if !works || m.SSH.ListLinkedBlocks == nil {
		return
	}
	for _, path := range m.SSH.ListLinkedBlocks(set) {
		r.addFinding(rpc.CheckError,
			path+" has keys of the cluster that noded cannot revoke, because sshd reads the file through a link",
			m.adviseOnLinkedBlock(path))
	}
}

var errUnreadable = errors.New("sshd ignores its keys")

// probeReading returns an error if sshd cannot read a key file with the rights of the account.
func probeReading(f sshkeys.File) error {
	if len(sshd.ListUnreadable(f)) > 0 {
		return fmt.Errorf("the account %s cannot read %s, so %w", f.Account.Name, f.Path, errUnreadable)
	}
	return nil
}

func checkOwnFolders(m *Machine, r *result) {
	at := m.Paths
	state := []string{at.StateDir(), at.NodeDir(), at.MapDir(), at.SSHDir(), at.GrantsDir()}
	if m.isMember() && IsWiped(at) {
		state = nil
		r.noted = true // the check "start" reports the loss, and this check has not passed
	}

	var failed []string
	for _, dir := range append(state, at.RunDir(), at.LogDir()) {
		err := probeFolder(dir)
		if err == nil || slices.Contains(failed, filepath.Dir(dir)) {
			continue
		}

		failed = append(failed, dir)
		severity := rpc.CheckError
		if !m.isMember() && isWithin(dir, at.StateDir()) && dir != at.GrantsDir() {
			severity = rpc.CheckFatal
		}
		r.addFinding(severity, fmt.Sprintf("noded cannot write in %s: %v", dir, err), m.adviseOnWrite(dir, err))
	}
}

// checkModes checks that other users cannot reach the node's keys.
func checkModes(_ context.Context, m *Machine, r *result) {
	remedy := runHere("systemd-tmpfiles --create rolekey.conf")
	if m.isMember() {
		remedy = runOnMaster("gnt-cluster verify --repair")
	}
	for _, fault := range WrongModes(m.Paths) {
		r.addFinding(rpc.CheckError, fault, remedy)
	}
}

// ProbeKeyFile returns an error if noded cannot replace a file of authorized keys, or if sshd
// would ignore it.
func ProbeKeyFile(f sshkeys.File) error {
	if err := probeFile(f.Path); err != nil {
		return fmt.Errorf("noded cannot write %s, so it can neither add nor revoke SSH keys: %w", f.Path, err)
	}
	if err := f.Fit(); err != nil {
		return fmt.Errorf("the cluster's SSH keys do not work in %s: %w", f.Path, err)
	}
	return probeReading(f)
}

// attributeError reports that a chattr(1) attribute, such as immutable, prevents changes to path.
type attributeError struct{ path, flag string }

func (e *attributeError) Error() string { return e.path + " has the attribute " + e.flag }

func probeAttribute(path string) error {
	if flag := sshkeys.BlockingAttribute(path); flag != "" {
		return &attributeError{path, flag}
	}
	return nil
}

var errMountPoint = errors.New("it is a mount point, which cannot be replaced")

// probeFile returns an error if a rename cannot replace the file.
func probeFile(path string) error {
	if err := probeFolder(filepath.Dir(path)); err != nil {
		return err
	}
	var st unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, path, unix.AT_SYMLINK_NOFOLLOW, 0, &st) == nil && st.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0 {
		return &fs.PathError{Op: "rename", Path: path, Err: errMountPoint}
	}
	return probeAttribute(path)
}

// probeFolder tests whether dir is writable, or its nearest existing ancestor if dir is missing. It
// writes an unnamed file (O_TMPFILE), which other programs cannot see and which a crash does not leave
// behind.
func probeFolder(dir string) error {
	dir = findExisting(dir)
	if err := probeAttribute(dir); err != nil {
		return err
	}

	fd, err := unix.Open(dir, unix.O_TMPFILE|unix.O_WRONLY|unix.O_CLOEXEC, 0o600)
	if errors.Is(err, unix.EOPNOTSUPP) || errors.Is(err, unix.EISDIR) { // the file system does not support O_TMPFILE
		return unix.Access(dir, unix.W_OK)
	}
	if err != nil {
		return err
	}

	_, err = unix.Write(fd, []byte{'\n'})
	return errors.Join(err, unix.Close(fd))
}

// findExisting returns path if it exists, and otherwise its nearest existing ancestor.
func findExisting(path string) string {
	for path != filepath.Dir(path) {
		if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
			break
		}
		path = filepath.Dir(path)
	}
	return path
}
