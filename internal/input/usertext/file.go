package usertext

import (
	"fmt"
	"io"
	"os"
)

// TooLargeError is the error for a file that exceeds its limit.
type TooLargeError struct {
	Path  string // "-" is standard input
	Limit int64  // in bytes
}

func (e *TooLargeError) Error() string {
	return fmt.Sprintf("%s is larger than %d bytes", NameFile(e.Path), e.Limit)
}

// ReadBytes returns the whole content of a file, unchanged; "-" means stdin. It refuses files
// larger than limit bytes with a TooLargeError, and never returns a part of one.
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

// NameFile returns what messages call the file at path.
func NameFile(path string) string {
	if path == "-" {
		return "standard input"
	}
	return path
}
