package audit

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"
)

// file holds the file operations that the writer needs.
type file interface {
	Write(b []byte) (int, error) // writes everything, or returns an error
	Sync() error
	Close() error

	// IsReplaced reports whether the log's path has stopped naming this file, or the file was truncated.
	IsReplaced() bool

	// FindStart returns the time of the file's first line, or the zero time if that is unknown.
	FindStart() time.Time
}

// createTime is how long the log's path may be missing before the writer creates a new file. logrotate renames
// the file and then creates the next, and must not find that one in its way.
const createTime = time.Second

// diskFile is an open file of the log.
type diskFile struct {
	*os.File
	start   time.Time // the time of the first line, once it is known
	size    int64     // the size after the last write
	missing time.Time // when the path was first seen to be missing
}

func (f *diskFile) Write(b []byte) (int, error) {
	n, err := f.File.Write(b)
	if f.size == 0 && n > 0 {
		f.start = parseStart(b[:n])
	}
	f.size += int64(n)
	return n, err
}

func (f *diskFile) FindStart() time.Time { return f.start }

func (f *diskFile) IsReplaced() bool {
	open, err := f.Stat()
	if err != nil || open.Size() < f.size {
		return true
	}

	named, err := os.Lstat(f.Name())
	if !errors.Is(err, fs.ErrNotExist) {
		f.missing = time.Time{}
		return err != nil || !os.SameFile(open, named)
	}

	if f.missing.IsZero() {
		f.missing = time.Now()
	}
	stat, ok := open.Sys().(*syscall.Stat_t)
	isDeleted := ok && stat.Nlink == 0
	return isDeleted || time.Since(f.missing) > createTime
}

// parseStart returns the time of the first line of text, or the zero time if that line is damaged.
func parseStart(text []byte) time.Time {
	var l Line
	first, _, _ := bytes.Cut(text, []byte("\n"))
	if json.Unmarshal(first, &l) != nil {
		return time.Time{}
	}
	return l.Time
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
	size, err := endLine(f)
	if err != nil {
		return nil, fmt.Errorf("open audit log: %w", errors.Join(err, f.Close()))
	}

	head := make([]byte, min(size, MaxLine))
	n, _ := f.ReadAt(head, 0) // after an error, the start is unknown
	return &diskFile{File: f, start: parseStart(head[:n]), size: size}, nil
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

// endLine appends a newline to f if its last line has none. It returns the size of f.
func endLine(f *os.File) (int64, error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	if !info.Mode().IsRegular() {
		return 0, fmt.Errorf("%s is no regular file", f.Name())
	}
	if info.Size() == 0 {
		return 0, nil
	}

	last := make([]byte, 1)
	if _, err := f.ReadAt(last, info.Size()-1); err != nil || last[0] == '\n' {
		return info.Size(), err
	}

	_, err = f.Write([]byte{'\n'})
	return info.Size() + 1, err
}
