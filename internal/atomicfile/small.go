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
)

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
