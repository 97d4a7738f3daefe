package atomicfile

import (
	"fmt"

	"rolekey/cluster"
)

// ReadFormat is like ReadJSON, for a document with a "format" version field. The parameter known is
// the highest version that the caller supports. For a higher version, the error says that a newer
// release wrote the file, instead of complaining about unknown fields.
func ReadFormat(path string, known int, into any) (ok bool, err error) {
	text, err := ReadSmall(path)
	if err != nil {
		return false, err
	}
	if err := cluster.CheckStoredFormat(text, known); err != nil {
		return false, fmt.Errorf("%s: %w", path, err)
	}
	return ReadJSON(path, into)
}
