package atomicfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// maxSmall is the maximum number of bytes that ReadSmall reads from one of a daemon's own files.
const maxSmall = 1 << 20

// ReadSmall reads at most 1 MiB of a file that a daemon wrote for itself. It returns nil
// if the file does not exist, and an empty slice if it is empty.
func ReadSmall(path string) ([]byte, error) { return ReadUpTo(path, maxSmall) }

// ReadUpTo reads at most limit bytes of a file. It returns nil if the file does not exist.
func ReadUpTo(path string, limit int64) (_ []byte, err error) {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()

	b, err := io.ReadAll(io.LimitReader(f, limit))
	if b == nil {
		b = []byte{}
	}
	return b, err
}

// ReadPlain reads at most max bytes of a file that another user may have created. It
// refuses a symbolic link, and does not block on a named pipe.
func ReadPlain(path string, max int64) (_ []byte, err error) {
	f, err := openPlain(path)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	return io.ReadAll(io.LimitReader(f, max))
}

// ReadPlainInto is like ReadPlain, but reads into buf, so that callers can reuse one buffer for many
// files. It returns the part of buf that it has filled.
func ReadPlainInto(path string, buf []byte) ([]byte, error) {
	f, err := openPlain(path)
	if err != nil {
		return nil, err
	}
	n, err := io.ReadFull(f, buf)
	if err == io.EOF || err == io.ErrUnexpectedEOF { // the file is shorter than buf
		err = nil
	}
	return buf[:n], errors.Join(err, f.Close())
}

func openPlain(path string) (*os.File, error) {
	return os.OpenFile(path, os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
}

// ReadJSON decodes a file with one JSON document, and refuses unknown fields. ok is false
// if the file does not exist.
func ReadJSON(path string, into any) (ok bool, err error) {
	b, err := ReadSmall(path)
	if err != nil || b == nil {
		return false, err
	}

	dec := json.NewDecoder(bytes.NewReader(b))
	dec.DisallowUnknownFields()
	if err := dec.Decode(into); err != nil {
		return false, fmt.Errorf("%s: %w", path, err)
	}

	if _, err := dec.Token(); err != io.EOF {
		return false, fmt.Errorf("%s: something follows the document", path)
	}
	return true, nil
}

// WriteJSON writes a JSON document that only its owner can read, and syncs it to disk.
func WriteJSON(path string, v any) error {
	b, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return fmt.Errorf("encode %s: %w", filepath.Base(path), err)
	}
	return Write(path, append(b, '\n'), Durable(0o600))
}

// Exists reports whether path exists, even as a broken link. If that cannot be checked,
// it returns true.
func Exists(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist)
}
