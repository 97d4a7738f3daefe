package usertext

import (
	"io"
	"os"

	"rolekey/internal/bounded"
)

// ReadBytes returns the unmodified content of the file at path; the path "-" means stdin. If the file
// is larger than limit bytes, it returns a *bounded.TooLargeError, never truncated content.
func ReadBytes(path string, stdin io.Reader, limit int64) ([]byte, error) {
	if path != "-" || stdin == nil {
		f, err := os.Open(path)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		stdin = f
	}

	return bounded.ReadAll(stdin, NameFile(path), limit)
}

// NameFile returns the name to use for path in messages: "standard input" for "-", and otherwise path
// itself.
func NameFile(path string) string {
	if path == "-" {
		return "standard input"
	}
	return path
}
