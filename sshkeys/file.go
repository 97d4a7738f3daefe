package sshkeys

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/selinux"
)

// Account is the account whose SSH files are managed: root, or the daemon's own
// account if it does not run as root.
type Account struct {
	Name     string
	UID, GID int
	Home     string
}

// File is an authorized_keys or known_hosts file of an account.
//
// sshd may read it at any moment, and other programs may write it. So no change may expose a
// partial file, which would lock root out, or lose a line that Rolekey did not write (G8).
type File struct {
	Path    string
	Account Account
	Lax     bool // sshd's StrictModes is off: owners and modes do not matter
	// Writer is the node that writes the file. It is part of the temporary name, because
	// nodes may share the folder. It may be zero.
	Writer cluster.NodeID

	fs atomicfile.FS // nil: this machine's own; tests of failing disks have another
}

func (f File) chooseFS() atomicfile.FS {
	if f.fs == nil {
		return atomicfile.OS{}
	}
	return f.fs
}

var (
	// ErrBusy means that others kept changing the file.
	ErrBusy = errors.New("the file keeps changing")
	// ErrUnsafe means that the file, or a folder on the way to it, is of a wrong
	// kind, such as a symbolic link.
	ErrUnsafe = errors.New("the path is not safe")

	// ErrWriting means that another process has the file open for writing. The file
	// was not replaced, because what that process writes next would be lost.
	ErrWriting = errors.New("another process is writing the file")

	errChanged = errors.New("the file changed meanwhile")
)

// tries is how often Apply starts again because others changed the file.
const tries = 10

// Apply makes the file hold the block. It creates the file and its folder if there
// is something to write, and writes nothing if the content is right already.
//
// For authorized_keys the result is durable. Apply also repairs an owner and modes
// that sshd's StrictModes would refuse, since sshd would otherwise ignore every
// line. If the file cannot be replaced, for example because the disk is full, Apply
// changes it in place as far as possible. It then returns the error and a Report of
// what it did: no revoked key opens the node, but new keys may be missing; see
// patchInPlace.
//
// known_hosts is synced whenever it is replaced. Otherwise a power failure could leave it
// empty, without the administrator's lines.
func (f File) Apply(b Block) (Report, error) {
	for range tries {
		report, err := f.apply(b)
		if !errors.Is(err, errChanged) {
			return report, err
		}
	}
	return Report{}, fmt.Errorf("write %s: %w", f.Path, ErrBusy)
}

// apply makes one attempt to read, splice and replace the file. Other writers take no lock, so it compares
// the file again just before the rename, and returns errChanged if the content differs.
func (f File) apply(b Block) (Report, error) {
	if !filepath.IsAbs(f.Path) {
		return Report{}, fmt.Errorf("write %q: %w: want an absolute path", f.Path, ErrUnsafe)
	}

	old, err := f.read()
	if err != nil {
		return Report{}, err
	}
	want, report, err := Splice(old.content, b)
	if err != nil {
		return Report{}, fmt.Errorf("write %s: %w", f.Path, err)
	}

	if b.file == authorizedKeys {
		// Repair owners and modes first: the new file inherits those of the old one.
		f.repair(&report, &old)
	}
	if !report.Changed {
		f.discardTemp()
		return report, f.syncUnchanged(old, b.file)
	}

	f.noteLinks(&report, old)
	err = f.write(old, want, b.file)
	if err == nil || errors.Is(err, errChanged) {
		return report, err
	}

	err = f.explain(err)
	report.Changed = false
	if b.file != authorizedKeys {
		return report, err
	}
	return report, errors.Join(err, f.patchInPlace(old.content, b, &report))
}

// tempName returns the name of the temporary file.
func (f File) tempName() string {
	if f.Writer.IsZero() {
		return atomicfile.TempName(f.Path)
	}
	return atomicfile.TempName(f.Path + "." + f.Writer.String())
}

// discardTemp removes the temporary file of an interrupted write. The next write
// would do that as well, so an error does not matter.
func (f File) discardTemp() {
	temp := f.tempName()
	if _, err := f.chooseFS().Lstat(temp); err == nil {
		_ = f.chooseFS().Remove(temp)
	}
}

// syncUnchanged syncs a file whose content is right already: the call that wrote it may
// have been interrupted before its last sync. For a file without unsaved changes
// that costs next to nothing. known_hosts does not need it, because its earlier version has
// the same lines of the administrator, and admits nobody.
func (f File) syncUnchanged(old state, kind fileKind) error {
	if kind != authorizedKeys || old.info == nil {
		return nil
	}
	h, err := f.chooseFS().OpenFile(f.Path, os.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
	if err == nil {
		err = errors.Join(h.Sync(), h.Close())
	}
	if err != nil {
		return fmt.Errorf("sync key file: %w", err)
	}
	return atomicfile.SyncDirOn(f.chooseFS(), filepath.Dir(f.Path))
}

// state is the content of the file, and what is known about it.
type state struct {
	content []byte
	info    fs.FileInfo // nil if there is no file
}

// open opens the file, and returns nil if there is none. It follows no symbolic link below home.
func (f File) open() (io.ReadCloser, fs.FileInfo, error) {
	if err := f.checkFolders(); err != nil {
		return nil, nil, err
	}

	h, err := f.chooseFS().OpenFile(f.Path, os.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil, nil
	case errors.Is(err, unix.ELOOP):
		return nil, nil, fmt.Errorf("read %s: %w: it is a symbolic link", f.Path, ErrUnsafe)
	case err != nil:
		return nil, nil, fmt.Errorf("read key file: %w", err)
	}

	info, err := h.Stat()
	switch {
	case err != nil:
		err = fmt.Errorf("read key file: %w", err)
	case !info.Mode().IsRegular():
		err = fmt.Errorf("read %s: %w: it is not a regular file", f.Path, ErrUnsafe)
	default:
		return h, info, nil
	}

	_ = h.Close()
	return nil, nil, err
}

// read reads the whole file.
func (f File) read() (state, error) {
	h, info, err := f.open()
	if h == nil {
		return state{}, err
	}
	defer func() { _ = h.Close() }()
	content, err := atomicfile.ReadSized(h, info.Size(), MaxFile+1)
	if err != nil {
		return state{}, fmt.Errorf("read key file: %w", err)
	}
	if len(content) > MaxFile {
		return state{}, fmt.Errorf("%s has %d MiB, and the limit is %d MiB: remove lines that nobody needs",
			f.Path, info.Size()>>20, MaxFile>>20)
	}
	return state{content, info}, nil
}

// listFolders returns the folders from just below home down to the file. If the file is
// not below home, it returns only the folder of the file, and below is false.
func (f File) listFolders() (dirs []string, below bool) {
	dir := filepath.Dir(f.Path)
	rel, err := filepath.Rel(f.Account.Home, dir)
	isOutsideHome := f.Account.Home == "" || err != nil || rel == ".." || strings.HasPrefix(rel, "../")
	if isOutsideHome {
		return []string{dir}, false
	}
	if rel == "." {
		return nil, true
	}
	path := f.Account.Home
	for part := range strings.SplitSeq(rel, "/") {
		path = filepath.Join(path, part)
		dirs = append(dirs, path)
	}
	return dirs, true
}

func (f File) checkFolders() error {
	dirs, _ := f.listFolders()
	for _, dir := range dirs {
		info, err := f.chooseFS().Lstat(dir)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("check directory: %w", err)
		}
		if !info.IsDir() {
			return fmt.Errorf("check directory %s: %w: it is not a directory", dir, ErrUnsafe)
		}
	}
	return nil
}

// write replaces the file, unless it changed since it was read.
func (f File) write(old state, data []byte, kind fileKind) error {
	o := f.chooseWriteOptions(old)
	if old.info == nil {
		makeFolders := f.makeFolders
		if kind == authorizedKeys && f.isKeptByRoot() {
			o.Mode = 0o644
			o.UID = 0
			o.GID = 0
			makeFolders = f.makePublicFolder
		}
		if err := makeFolders(); err != nil {
			return err
		}
	}

	watch := f.watchWriters(old)
	defer watch.end()
	o.Check = func() error {
		selinux.LabelReplacement(o.Temp, f.Path)
		// Only a few microseconds remain between the check and the rename.
		return errors.Join(watch.begin(), f.checkUnchanged(old), watch.check())
	}
	return atomicfile.Write(f.Path, data, o)
}

// chooseWriteOptions returns the owner and mode for the new file: those of the old one, or
// those of the account if there is none. Only root can give files away; for others
// the kernel decides.
func (f File) chooseWriteOptions(old state) atomicfile.Options {
	o := atomicfile.Durable(0o600)
	o.FS, o.Temp = f.chooseFS(), f.tempName()
	if old.info != nil {
		o.Mode = old.info.Mode().Perm()
	}
	switch root := os.Geteuid() == 0; {
	case root && old.info != nil:
		o.UID, o.GID = owner(old.info)
	case root:
		o.UID, o.GID = f.Account.UID, f.Account.GID
	}
	return o
}

// isKeptByRoot reports whether root writes the file for another account, outside its home. Root's
// own file is not made readable: sshd would accept its keys for every account for which it is listed.
func (f File) isKeptByRoot() bool {
	_, below := f.listFolders()
	return !below && os.Geteuid() == 0 && f.Account.UID != 0
}

// makePublicFolder makes the folder of a file outside the home, so that every account can enter it.
func (f File) makePublicFolder() error {
	dir := filepath.Dir(f.Path)
	err := f.chooseFS().Mkdir(dir, 0o755)
	if err == nil {
		selinux.LabelNew(dir)
		err = errors.Join(os.Chmod(dir, 0o755), atomicfile.SyncDirOn(f.chooseFS(), filepath.Dir(dir))) // whatever the umask says
	}
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("make directory for %s: %w", f.Path, err)
	}
	return nil
}

func (f File) makeFolders() error {
	dirs, _ := f.listFolders()
	for _, dir := range dirs {
		err := f.chooseFS().Mkdir(dir, 0o700)
		if errors.Is(err, fs.ErrExist) {
			continue
		}
		if err == nil && os.Geteuid() == 0 {
			err = f.chooseFS().Lchown(dir, f.Account.UID, f.Account.GID)
		}
		if err == nil {
			selinux.LabelNew(dir)
			err = atomicfile.SyncDirOn(f.chooseFS(), filepath.Dir(dir))
		}
		if err != nil {
			return fmt.Errorf("make directory for %s: %w", f.Path, err)
		}
	}
	return nil
}

// checkUnchanged returns an error if the file does not have the content that was read.
func (f File) checkUnchanged(old state) error {
	h, _, err := f.open()
	if err != nil || (h == nil && old.info == nil) {
		return err
	}
	if h == nil {
		return errChanged
	}
	defer func() { _ = h.Close() }()

	// The old and the new content are in memory already, and each may have 16 MiB.
	piece := make([]byte, min(len(old.content)+1, 64<<10))
	for rest := old.content; ; {
		n, err := h.Read(piece)
		if old.info == nil || !bytes.HasPrefix(rest, piece[:n]) {
			return errChanged
		}

		rest = rest[n:]
		switch {
		case errors.Is(err, io.EOF) && len(rest) == 0:
			return nil
		case errors.Is(err, io.EOF):
			return errChanged
		case err != nil:
			return fmt.Errorf("read key file: %w", err)
		}
	}
}

func readBounded(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	return io.ReadAll(io.LimitReader(f, maxKeyFile))
}
