package atomicfile

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"syscall"

	"rolekey/internal/bounded"
)

// Every reader has a size limit. Those with "Start" in their names return the beginning of a longer
// file. All others refuse it with a *bounded.TooLargeError.

// maxSmall is the size limit of ReadSmall.
const maxSmall = 1 << 20

// ReadFile is like [bounded.ReadAll] for the file at path.
func ReadFile(path string, limit int64) ([]byte, error) {
	return readPath(path, 0, func(f *os.File) ([]byte, error) { return bounded.ReadAll(f, path, limit) })
}

// ReadFileStart is like [bounded.ReadStart] for the file at path.
func ReadFileStart(path string, limit int64) ([]byte, error) {
	return readPath(path, 0, func(f *os.File) ([]byte, error) { return bounded.ReadStart(f, limit) })
}

// ReadSmall reads a file of at most 1 MiB that a daemon wrote for itself. It returns nil if the file
// does not exist, and an empty slice if it is empty.
func ReadSmall(path string) ([]byte, error) {
	text, err := ReadFile(path, maxSmall)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return text, err
}

// plain holds the flags for opening a file that another user may have created.
const plain = syscall.O_NOFOLLOW | syscall.O_NONBLOCK

// ReadPlain is like [ReadFile], for a file that another user may have created. It refuses a symbolic
// link, and does not block on a named pipe.
func ReadPlain(path string, limit int64) ([]byte, error) {
	return readPath(path, plain, func(f *os.File) ([]byte, error) { return bounded.ReadAll(f, path, limit) })
}

// ReadPlainStart is like [ReadPlain], but returns the first limit bytes of a longer file.
func ReadPlainStart(path string, limit int64) ([]byte, error) {
	return readPath(path, plain, func(f *os.File) ([]byte, error) { return bounded.ReadStart(f, limit) })
}

// ReadPlainStartInto is like [ReadPlainStart], but reads into buf, so that callers can reuse one buffer
// for many files. It returns the part of buf that it has filled.
func ReadPlainStartInto(path string, buf []byte) ([]byte, error) {
	return readPath(path, plain, func(f *os.File) ([]byte, error) {
		n, err := io.ReadFull(f, buf)
		if err == io.EOF || err == io.ErrUnexpectedEOF { // the file is shorter than buf
			err = nil
		}
		return buf[:n], err
	})
}

// readPath opens the file at path for reading with the additional flags, and returns the result of read.
func readPath(path string, flags int, read func(*os.File) ([]byte, error)) ([]byte, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|flags, 0)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // nothing was written
	return read(f)
}
