package console

import (
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"golang.org/x/sys/unix"

	"rolekey/internal/safetext"
)

// Screen prints lines. On a terminal it also keeps a status line below them, which it
// updates. It uses only carriage returns and blanks, so it works on any terminal.
type Screen struct {
	out   io.Writer
	width func() int // returns the terminal's width in columns; nil if there is no status line
	prose bool       // the output is a terminal (even TERM=dumb), so make messages more readable

	status string // text of the status line, even while the terminal is lent
	shown  int    // length of the status line that is on the terminal
}

// NewScreen returns a Screen for the given writer. The Screen has a status line if the writer is a
// terminal, unless TERM is "dumb".
func NewScreen(out io.Writer) *Screen {
	if f, ok := safetext.Raw(out).(*os.File); ok && os.Getenv("TERM") != "dumb" && terminalWidth(f) > 0 {
		return NewTerminal(out, func() int { return terminalWidth(f) })
	}
	return &Screen{out: safetext.Plain(out), prose: IsTerminal(out)}
}

// NewTerminal returns a screen with a status line of the given width.
func NewTerminal(out io.Writer, width func() int) *Screen {
	// Bypass the writer's escaping of control characters. Screen must write carriage returns to move
	// the cursor, and does its own escaping of text.
	return &Screen{out: safetext.Plain(out), width: width, prose: IsTerminal(out)}
}

// IsTerminal reports whether w writes to a terminal.
func IsTerminal(w io.Writer) bool {
	f, ok := safetext.Raw(w).(*os.File)
	return ok && terminalWidth(f) > 0
}

// usualWidth is used for a terminal that does not report its width.
const usualWidth = 80

// terminalWidth returns the width of a terminal, or 0 if f is not one.
func terminalWidth(f *os.File) int {
	size, err := unix.IoctlGetWinsize(int(f.Fd()), unix.TIOCGWINSZ)
	if err != nil {
		return 0
	}
	if size.Col == 0 {
		return usualWidth
	}
	return int(size.Col)
}

// IsTerminal reports whether the output is a terminal that can show a status line.
func (s *Screen) IsTerminal() bool { return s.width != nil }

// PrintLine clears the status line and prints text as a normal line, which stays on the screen.
func (s *Screen) PrintLine(text string) {
	s.ClearStatus()
	if s.prose {
		text = simplifyProse(text)
	}
	fmt.Fprintln(s.out, wrapProse(EscapeBlock(text), findWrapWidth(s.out)))
}

// SetStatus updates the status line. While the terminal is lent (see LendTerminal), the line is not
// drawn.
func (s *Screen) SetStatus(text string) {
	if !s.IsTerminal() {
		return
	}

	terminal.Lock()
	defer terminal.Unlock()

	s.status = safetext.Line(JoinLines(simplifyProse(text)))
	terminal.current = s
	if terminal.loans == 0 {
		s.drawStatus()
	}
}

// ClearStatus removes the status line.
func (s *Screen) ClearStatus() {
	terminal.Lock()
	defer terminal.Unlock()

	s.eraseStatus()
	if terminal.current == s {
		terminal.current = nil
	}
}

// drawStatus writes s.status to the terminal. It cuts a text that is too long, because a wrapped line
// could not be overwritten.
func (s *Screen) drawStatus() {
	text := truncateText(s.status, s.width()-1)
	n := utf8.RuneCountInString(text)
	fmt.Fprint(s.out, "\r"+text+s.makeBlanks(s.shown-n)+"\r")
	s.shown = n
}

// eraseStatus overwrites the status line on the terminal with blanks.
func (s *Screen) eraseStatus() {
	if s.shown > 0 {
		fmt.Fprint(s.out, "\r"+s.makeBlanks(s.shown)+"\r")
		s.shown = 0
	}
}

// makeBlanks returns n blanks, but no more than fit into the line.
func (s *Screen) makeBlanks(n int) string { return strings.Repeat(" ", max(0, min(n, s.width()-1))) }

// truncateText shortens text to at most width characters. Truncated text ends in "...".
func truncateText(text string, width int) string {
	const mark = "..."
	runes := []rune(text)
	switch {
	case len(runes) <= width:
		return string(runes)
	case width <= len(mark):
		return strings.Repeat(".", max(0, width))
	}
	return string(runes[:width-len(mark)]) + mark
}

// ShowWait shows on a terminal what the command is waiting for, and for how long. It
// starts after one second, and does not count the time during which the terminal is lent. Call stop
// before you print anything else.
func (s *Screen) ShowWait(what string) (stop func()) {
	if !s.IsTerminal() {
		return func() {}
	}

	began := readOwnClock()
	tick := time.NewTicker(time.Second)
	end, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		defer s.ClearStatus()
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				if waited := readOwnClock().Sub(began); waited >= time.Second {
					s.SetStatus(fmt.Sprintf("Waiting for %s: %.0f s", what, waited.Seconds()))
				}
			case <-end:
				return
			}
		}
	}()

	return sync.OnceFunc(func() { close(end); <-stopped })
}
