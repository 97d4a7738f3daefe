package recipients

import (
	"bufio"
	"bytes"
	"errors"
	"io"

	"filippo.io/age/armor"
)

// maxArmorLine is the length in bytes at which a line of ASCII armor is refused without reading the rest.
// A valid line has 64 characters.
const maxArmorLine = 4096

var errLongLine = errors.New("a line is too long")

// RemoveArmor returns a reader of the binary form of an age file, which may be binary or armored.
func RemoveArmor(file io.Reader) io.Reader {
	in := bufio.NewReader(file)
	if start, _ := in.Peek(len(armor.Header)); string(start) != armor.Header { // any error recurs on the next read
		return in
	}
	return armor.NewReader(&lineLimiter{in: in})
}

// lineLimiter is a reader that fails within an overlong line. Package armor would keep the whole line in
// memory, even if it has gigabytes.
type lineLimiter struct {
	in     io.Reader
	length int // bytes read since the last line break
}

func (l *lineLimiter) Read(p []byte) (int, error) {
	if l.length > maxArmorLine {
		return 0, errLongLine
	}

	n, err := l.in.Read(p)
	l.length += n
	if i := bytes.LastIndexByte(p[:n], '\n'); i >= 0 {
		l.length = n - i - 1
	}
	return n, err
}
