package atomicfile

import (
	"fmt"

	"rolekey/internal/newer"
)

// ReadFormat is ReadJSON for a document with the member "format". If that is above known, the
// error says that a newer release wrote the file, whatever other members it has.
func ReadFormat(path string, known int, into any) (ok bool, err error) {
	text, err := ReadSmall(path)
	if err != nil {
		return false, err
	}
	if err := newer.CheckFormat(text, known); err != nil {
		return false, fmt.Errorf("%s: %w", path, err)
	}
	return ReadJSON(path, into)
}
