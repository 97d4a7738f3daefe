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
	"rolekey/internal/bounded"
	"rolekey/internal/selinux"
)

// Account is the account whose SSH files are managed: root, or the daemon's own
// account if it does not run as root.
type Account struct {
	Name     string
	UID, GID int
	Home     string
}

// File is an account's authorized_keys or known_hosts file.
//
// sshd may read the file at any moment, and other programs may write it. An update must therefore never
// expose a partial file, which would lock root out, and never lose a line that Rolekey did not write
// (guarantee G8 in docs/security.rst).
type File struct {
	Path    string
	Account Account
	Lax     bool // true if sshd's StrictModes is off, so that owners and modes need no checks

	// Writer is the ID of the node that writes the file, or zero. It is included in the temporary
	// file's name, because several nodes may share the directory.
	Writer cluster.NodeID

	fs atomicfile.FS // nil means the real file system; tests set it to simulate disk failures
}

func (f File) chooseFS() atomicfile.FS {
	if f.fs == nil {
		return atomicfile.OS{}
	}
	return f.fs
}

var (
	// ErrBusy means that an update was abandoned because other processes kept modifying the file.
	ErrBusy = errors.New("the file keeps changing")

	// ErrUnsafe means that the file or one of its parent directories is not safe to use, for example
	// because it is a symbolic link.
	ErrUnsafe = errors.New("the path is not safe")

	// ErrWriting means that another process has the file open for writing. The file
	// was not replaced, because what that process writes next would be lost.
	ErrWriting = errors.New("another process is writing the file")

	errChanged = errors.New("the file changed meanwhile")
)

// tries is the maximum number of attempts to update a file that other processes keep modifying.
const tries = 10

// Apply replaces the cluster's lines in the file with block b. It creates the file and its directory if
// there is something to write, and writes nothing if the content is already correct.
//
// For authorized_keys, the result is durable. Apply also repairs owners and modes that sshd's
// StrictModes would reject, since sshd would then ignore the whole file. If the file cannot be
// replaced, for example because the disk is full, Apply edits it in place as far as possible (see
// patchInPlace), and returns the error together with a Report. Revoked keys are then disabled, but new
// keys may be missing.
//
// known_hosts is synced whenever it is replaced. Otherwise a power failure could leave it empty and
// lose the administrator's lines.
func (f File) Apply(b Block) (Report, error) {
	for range tries {
		report, err := f.apply(b)
		if !errors.Is(err, errChanged) {
			return report, err
		}
	}
	return Report{}, fmt.Errorf("write %s: %w", f.Path, ErrBusy)
}

// apply makes one attempt to read the file, splice in b and replace the file. Because other writers
// take no lock, it rereads the file just before the rename, and returns errChanged if the content has
// changed.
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

	// The damage is repaired, and therefore reported, only once the file has been replaced.
	damage := report.Damage
	report.Damage = nil

	if b.file == authorizedKeys {
		// Repair owners and modes first: the new file inherits those of the old one.
		f.repair(&report, &old)
	}
	if !report.Changed {
		f.discardTemp()
		return report, f.syncUnchanged(old, b.file)
	}

	err = f.write(old, want, b.file)
	if err == nil {
		report.Damage = damage
		f.reportHardLinks(&report, old)
		return report, nil
	}
	if errors.Is(err, errChanged) {
		return report, err
	}

	err = f.explain(err)
	report.Changed = false
	if b.file != authorizedKeys {
		return report, err
	}
	return report, errors.Join(err, f.patchInPlace(old.content, b, &report))
}

// tempName returns the path of the temporary file that is written and then renamed over f.Path.
func (f File) tempName() string {
	if f.Writer.IsZero() {
		return atomicfile.TempName(f.Path)
	}
	return atomicfile.TempName(f.Path + "." + f.Writer.String())
}

// discardTemp removes any temporary file left by an interrupted write. It ignores errors, because the
// next write removes that file as well.
func (f File) discardTemp() {
	temp := f.tempName()
	if _, err := f.chooseFS().Lstat(temp); err == nil {
		_ = f.chooseFS().Remove(temp)
	}
}

// syncUnchanged fsyncs an authorized_keys file whose content is already correct. An earlier update may
// have written the file and then been interrupted before the last fsync. The extra fsync costs almost
// nothing if the file is already on disk.
//
// known_hosts is skipped. If a power failure brought back its previous version, the administrator's
// lines would still be there and nobody would gain access.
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

// state is a snapshot of a key file's content and metadata.
type state struct {
	content []byte
	info    fs.FileInfo // nil if there is no file
}

// open opens the file for reading. If the file does not exist, all results are nil. It refuses to
// follow symbolic links below the account's home directory.
func (f File) open() (io.ReadCloser, fs.FileInfo, error) {
	if err := f.checkParentDirs(); err != nil {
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

// read returns the file's content and metadata, or the zero state if the file does not exist.
func (f File) read() (state, error) {
	h, info, err := f.open()
	if h == nil {
		return state{}, err
	}
	defer func() { _ = h.Close() }()

	content, err := bounded.ReadAll(h, f.Path, MaxFile)
	if errors.As(err, new(*bounded.TooLargeError)) {
		return state{}, fmt.Errorf("%s has %d MiB, and the limit is %d MiB: remove lines that nobody needs",
			f.Path, info.Size()>>20, MaxFile>>20)
	}
	if err != nil {
		return state{}, fmt.Errorf("read key file: %w", err)
	}
	return state{content, info}, nil
}

// listParentDirs returns the file's parent directories below the account's home, outermost first. If the
// file is outside the home directory, it returns only the immediate parent, and below is false.
func (f File) listParentDirs() (dirs []string, below bool) {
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

func (f File) checkParentDirs() error {
	dirs, _ := f.listParentDirs()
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

// write atomically replaces the file's content. It fails with errChanged if the file has changed since
// the given snapshot was taken.
func (f File) write(old state, data []byte, kind fileKind) error {
	o := f.chooseWriteOptions(old)
	if old.info == nil {
		makeFolders := f.makeParentDirs
		if kind == authorizedKeys && f.isKeptByRoot() {
			o.Mode = 0o644
			o.UID = 0
			o.GID = 0
			makeFolders = f.makePublicDir
		}
		if err := makeFolders(); err != nil {
			return err
		}
	}

	watch := f.watchWriters(old)
	defer watch.end()
	o.Check = func() error {
		selinux.LabelReplacement(o.Temp, f.Path)
		// Check for concurrent changes last, so that only a few microseconds pass between this check
		// and the rename.
		return errors.Join(watch.begin(), f.checkUnchanged(old), watch.check())
	}
	return atomicfile.Write(f.Path, data, o)
}

// chooseWriteOptions returns the options for writing the replacement file. It keeps the old file's
// owner and mode; if there is no old file, it uses the account and mode 0600. The owner is set only
// when running as root, because other users cannot give files away.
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

// isKeptByRoot reports whether a new authorized_keys file must be owned by root and world-readable.
// That is the case if this process runs as root, the file is for another account, and the file is
// outside that account's home directory.
//
// The root account's own file must not be world-readable. If another account's AuthorizedKeysFile
// setting included the same path, sshd would accept root's keys for that account too.
func (f File) isKeptByRoot() bool {
	_, below := f.listParentDirs()
	return !below && os.Geteuid() == 0 && f.Account.UID != 0
}

// makePublicDir creates the file's parent directory with mode 0755, so that every account can enter
// it. It is used for files outside the home directory.
func (f File) makePublicDir() error {
	dir := filepath.Dir(f.Path)
	err := f.chooseFS().Mkdir(dir, 0o755)
	if err == nil {
		selinux.LabelNew(dir)
		err = errors.Join(os.Chmod(dir, 0o755), atomicfile.SyncDirOn(f.chooseFS(), filepath.Dir(dir))) // Chmod overrides the umask
	}
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("make directory for %s: %w", f.Path, err)
	}
	return nil
}

func (f File) makeParentDirs() error {
	dirs, _ := f.listParentDirs()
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

// checkUnchanged rereads the file, and returns errChanged if the content differs from the given
// snapshot.
func (f File) checkUnchanged(old state) error {
	h, _, err := f.open()
	if err != nil || (h == nil && old.info == nil) {
		return err
	}
	if h == nil {
		return errChanged
	}
	defer func() { _ = h.Close() }()

	// Compare in chunks to avoid a third full copy in memory. The old and the new content are already
	// there, and each can be 16 MiB.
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
