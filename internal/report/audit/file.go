package audit

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// file holds the file operations that the writer needs.
type file interface {
	Write(b []byte) (int, error) // writes everything, or returns an error
	Sync() error
	Close() error
}

// fileMode makes the log group-readable, so that the administrator can give a group of their choice
// access to it.
const fileMode = 0o640

// openFile opens or creates a log for appending. If an earlier writer left an incomplete last line,
// openFile terminates it with a newline.
func openFile(path string) (file, error) {
	f, err := openOrMake(path)
	if err != nil {
		return nil, fmt.Errorf("open audit log: %w", err)
	}
	if err := endLine(f); err != nil {
		return nil, fmt.Errorf("open audit log: %w", errors.Join(err, f.Close()))
	}
	return f, nil
}

func openOrMake(path string) (*os.File, error) {
	const flags = os.O_RDWR | os.O_APPEND | syscall.O_NOFOLLOW
	f, err := os.OpenFile(path, flags, 0)
	if !errors.Is(err, fs.ErrNotExist) {
		return f, err
	}

	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return nil, err
	}
	f, err = os.OpenFile(path, flags|os.O_CREATE|os.O_EXCL, fileMode)
	if err != nil {
		return nil, err
	}

	if err := f.Chmod(fileMode); err != nil { // undo the effect of the umask
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

func endLine(f *os.File) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() {
		return fmt.Errorf("%s is no regular file", f.Name())
	}
	if info.Size() == 0 {
		return nil
	}

	last := make([]byte, 1)
	if _, err := f.ReadAt(last, info.Size()-1); err != nil || last[0] == '\n' {
		return err
	}

	_, err = f.Write([]byte{'\n'})
	return err
}
