// Package bounded reads files and streams with a size limit. [ReadAll] refuses longer input, so that no
// caller mistakes a part for the whole. [ReadStart] is for callers that want only the beginning.
//
// Package atomicfile has variants of both that take a path.
package bounded

import (
	"bytes"
	"fmt"
	"io"
	"os"
)

// TooLargeError is the error for a file that exceeds the size limit given by the caller.
type TooLargeError struct {
	Name  string // how the message names the file; usually its path
	Limit int64  // maximum size in bytes
}

func (e *TooLargeError) Error() string {
	return fmt.Sprintf("%s is larger than %d bytes", e.Name, e.Limit)
}

// ReadAll reads r to its end. If r has more than limit bytes, it returns no content, and a
// *TooLargeError with the given name.
func ReadAll(r io.Reader, name string, limit int64) ([]byte, error) {
	text, err := ReadStart(r, limit+1)
	if err == nil && int64(len(text)) > limit {
		err = &TooLargeError{Name: name, Limit: limit}
	}
	if err != nil {
		clear(text) // the file may hold a secret
		return nil, err
	}
	return text, nil
}

// ReadStart returns the first limit bytes of r, or all of them if r has fewer. After an error, it also
// returns the bytes that it has read. For a regular file it allocates only one buffer.
func ReadStart(r io.Reader, limit int64) ([]byte, error) {
	var expected int64
	if f, ok := r.(*os.File); ok {
		if info, err := f.Stat(); err == nil {
			expected = min(info.Size(), limit)
		}
	}

	buf := bytes.NewBuffer(make([]byte, 0, max(expected, 0)+bytes.MinRead))
	_, err := buf.ReadFrom(io.LimitReader(r, limit))
	return buf.Bytes(), err
}
