package console

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// fakeKeyboard opens a terminal, and the end at which a test types.
func fakeKeyboard(t *testing.T) (shown, typed *os.File) {
	t.Helper()
	typed, err := os.OpenFile("/dev/ptmx", os.O_RDWR, 0)
	if err != nil {
		t.Skipf("no terminals here: %v", err)
	}
	t.Cleanup(func() { _ = typed.Close() })
	if err := unix.IoctlSetPointerInt(int(typed.Fd()), unix.TIOCSPTLCK, 0); err != nil {
		t.Fatal(err)
	}
	n, err := unix.IoctlGetInt(int(typed.Fd()), unix.TIOCGPTN)
	if err != nil {
		t.Fatal(err)
	}
	shown, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", n), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	return shown, typed
}

func echoes(t *testing.T, f *os.File) bool {
	t.Helper()
	s, err := unix.IoctlGetTermios(int(f.Fd()), unix.TCGETS)
	if err != nil {
		t.Fatal(err)
	}
	return s.Lflag&unix.ECHO != 0
}

func TestTyped(t *testing.T) {
	shown, typed := fakeKeyboard(t)
	in, ok := NewKeyboard(shown, nil).(*Keyboard)
	if !ok {
		t.Fatal("this is a terminal")
	}
	text := make([]byte, 10)
	if _, err := typed.WriteString("yes\n"); err != nil {
		t.Fatal(err)
	}
	if n, err := in.Read(text); err != nil || string(text[:n]) != "yes\n" {
		t.Errorf("%q, %v", text[:n], err)
	}
	if r := strings.NewReader(""); NewKeyboard(r, nil) != r {
		t.Error("this is no terminal")
	}
}

// TestInterrupted: Ctrl-C ends a question, and the terminal shows again what is typed.
func TestInterrupted(t *testing.T) {
	shown, _ := fakeKeyboard(t)
	done := make(chan struct{})
	in, _ := NewKeyboard(shown, done).(*Keyboard)
	answer := make(chan error)
	go func() {
		_, err := in.Password()
		answer <- err
	}()
	for echoes(t, shown) {
		runtime.Gosched() // until it asks
	}
	close(done)
	if err := <-answer; !errors.Is(err, context.Canceled) || !echoes(t, shown) {
		t.Errorf("%v; the terminal echoes: %t", err, echoes(t, shown))
	}
	if _, err := in.Read(make([]byte, 1)); !errors.Is(err, context.Canceled) {
		t.Errorf("read: %v", err)
	}
}

// TestInterruptedPipe: a signal also ends the wait for a program that writes nothing.
func TestInterruptedPipe(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	done := make(chan struct{})
	in := NewKeyboard(r, done)
	if _, isTerminal := in.(*Keyboard); isTerminal {
		t.Error("a pipe counts as a terminal")
	}
	close(done)
	if _, err := in.Read(make([]byte, 1)); !errors.Is(err, context.Canceled) {
		t.Errorf("read: %v", err)
	}
}
