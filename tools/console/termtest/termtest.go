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
	screen, tty := openTerminal(t)
	defer screen.Close()

	write(tty)
	check(t, tty.Close())
	text, _ := io.ReadAll(screen) // after the last byte, Linux reports EIO instead of EOF
	return strings.Join(Render(string(text), len(text)), "\n")
}

// openTerminal returns the two ends of a new pseudo terminal. A program uses tty, and the test reads its
// output from screen.
func openTerminal(t *testing.T) (screen, tty *os.File) {
	t.Helper()
	fd, err := unix.Open("/dev/ptmx", unix.O_RDWR|unix.O_NOCTTY|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	check(t, err)
	screen = os.NewFile(uintptr(fd), "/dev/ptmx")

	check(t, unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetInt(fd, unix.TIOCGPTN)
	check(t, err)
	tty, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|unix.O_NOCTTY, 0)
	check(t, err)
	return screen, tty
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
