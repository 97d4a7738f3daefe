// Package termtest simulates a terminal for tests.
package termtest

import (
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// Render returns the lines that a terminal of the given width would show after receiving text. A
// carriage return goes back to the start of the line, later characters replace earlier ones, and long
// lines wrap.
func Render(text string, width int) []string {
	lines, col := [][]rune{{}}, 0
	for _, r := range text {
		switch r {
		case '\r':
			col = 0
		case '\n':
			lines, col = append(lines, nil), 0
		default:
			if col == width {
				lines, col = append(lines, nil), 0
			}
			last := &lines[len(lines)-1]
			if col < len(*last) {
				(*last)[col] = r
			} else {
				*last = append(*last, r)
			}
			col++
		}
	}

	out := make([]string, len(lines))
	for i, l := range lines {
		out[i] = strings.TrimRight(string(l), " ")
	}
	return out
}

// Capture calls write with a pseudo terminal, and returns the lines that the terminal would show. The
// output must fit into the pseudo terminal's buffer, because it is read only after write returns.
func Capture(t *testing.T, write func(tty *os.File)) string {
	t.Helper()
	check := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}

	screen, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	check(err)
	defer screen.Close()
	check(unix.IoctlSetPointerInt(int(screen.Fd()), unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetInt(int(screen.Fd()), unix.TIOCGPTN)
	check(err)
	tty, err := os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|unix.O_NOCTTY, 0)
	check(err)

	write(tty)
	check(tty.Close())
	text, _ := io.ReadAll(screen) // after the last byte, Linux reports EIO instead of EOF
	return strings.Join(Render(string(text), len(text)), "\n")
}
