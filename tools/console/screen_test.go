package console

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"rolekey/tools/console/termtest"
)

func TestScreen(t *testing.T) {
	var b bytes.Buffer
	width := 20
	s := &Screen{out: &b, width: func() int { return width }}
	see := func(want ...string) {
		t.Helper()
		if got := termtest.Render(b.String(), 20); strings.Join(got, "|") != strings.Join(want, "|") {
			t.Errorf("shown are %q, want %q", got, want)
		}
	}
	s.SetStatus("Job 1: queued")
	see("Job 1: queued")
	s.SetStatus("Job 1: run")
	see("Job 1: run")
	s.SetStatus("größer als der Bildschirm")
	see("größer als der B...")
	s.PrintLine("a line")
	see("a line", "")
	s.SetStatus("one\ntwo\tthree")
	see("a line", "one two three")
	width = 5
	s.SetStatus("eleven letters")
	width = 20
	s.SetStatus("x")
	s.PrintLine("hi \x1b[31mred")
	s.ClearStatus()
	see("a line", "hi \\u001b[31mred", "")
	if strings.ContainsRune(b.String(), '\x1b') {
		t.Error("an escape sequence went through")
	}
	for width, want := range map[int]string{-1: "", 0: "", 2: "..", 3: "...", 4: "e...", 14: "eleven letters"} {
		if got := truncateText("eleven letters", width); got != want {
			t.Errorf("%d: %q, want %q", width, got, want)
		}
	}
}

func TestScreenThatIsNoTerminal(t *testing.T) {
	var b bytes.Buffer
	s := NewScreen(&b)
	s.SetStatus("Job 1: queued")
	s.PrintLine("a line")
	s.ClearStatus()
	if s.IsTerminal() || b.String() != "a line\n" {
		t.Errorf("%v %q", s.IsTerminal(), b.String())
	}
	f, err := os.Open(os.DevNull)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if NewScreen(f).IsTerminal() {
		t.Error("/dev/null is taken for a terminal")
	}
}

// TestScreenOnATerminal: a pseudo terminal has a width; with TERM=dumb there is none.
func TestScreenOnATerminal(t *testing.T) {
	t.Setenv("TERM", "vt100")
	master, err := os.OpenFile("/dev/ptmx", os.O_RDWR, 0)
	if err != nil {
		t.Skipf("no pseudo terminals: %v", err)
	}
	defer master.Close()
	number, err := unix.IoctlGetInt(int(master.Fd()), unix.TIOCGPTN)
	if err == nil {
		err = unix.IoctlSetPointerInt(int(master.Fd()), unix.TIOCSPTLCK, 0)
	}
	if err != nil {
		t.Skipf("no pseudo terminals: %v", err)
	}
	tty, err := os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Skipf("no pseudo terminals: %v", err)
	}
	defer tty.Close()
	if s := NewScreen(tty); !s.IsTerminal() || s.width() != usualWidth {
		t.Errorf("live %v", s.IsTerminal())
	}
	if err := unix.IoctlSetWinsize(int(tty.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Row: 24, Col: 33}); err != nil {
		t.Fatal(err)
	}
	if s := NewScreen(tty); !s.IsTerminal() || s.width() != 33 {
		t.Errorf("live %v, width %d", s.IsTerminal(), s.width())
	}
	t.Setenv("TERM", "dumb")
	if NewScreen(tty).IsTerminal() {
		t.Error("a dumb terminal is written over")
	}
}

// TestShowWait: only commands that take long print what they wait for.
func TestShowWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b bytes.Buffer
		s := &Screen{out: &b, width: func() int { return 60 }}
		stop := s.ShowWait("node2.example")
		time.Sleep(900 * time.Millisecond)
		stop()
		if b.Len() > 0 {
			t.Errorf("printed %q within a second", b.String())
		}
		stop = s.ShowWait("node2.example")
		time.Sleep(2500 * time.Millisecond)
		synctest.Wait()
		if got := termtest.Render(b.String(), 60); got[0] != "Waiting for node2.example: 2 s" {
			t.Errorf("shown are %q", got)
		}
		stop()
		stop()
		if got := strings.Join(termtest.Render(b.String(), 60), "|"); got != "" {
			t.Errorf("left are %q", got)
		}
		NewScreen(&b).ShowWait("nobody")() // there is no terminal
	})
}
