package usertext

import (
	"fmt"
	"io"
	"os"
)

// TooLargeError is the error for a file that exceeds the size limit given by the caller.
type TooLargeError struct {
	Path  string // path of the file; "-" means standard input
	Limit int64  // maximum size in bytes
}

func (e *TooLargeError) Error() string {
	return fmt.Sprintf("%s is larger than %d bytes", NameFile(e.Path), e.Limit)
}

// ReadBytes returns the unmodified content of the file at path; the path "-" means stdin. If the file
// is larger than limit bytes, it returns a TooLargeError, never truncated content.
func ReadBytes(path string, stdin io.Reader, limit int64) ([]byte, error) {
	if path != "-" || stdin == nil {
		f, err := os.Open(path)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		stdin = f
	}

	b, err := io.ReadAll(io.LimitReader(stdin, limit+1))
	if err != nil {
		return nil, err
	}
	if int64(len(b)) > limit {
		return nil, &TooLargeError{Path: path, Limit: limit}
	}
	return b, nil
}

// NameFile returns the name to use for path in messages: "standard input" for "-", and otherwise path
// itself.
func NameFile(path string) string {
	if path == "-" {
		return "standard input"
	}
	return path
}
