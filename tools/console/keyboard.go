package console

import (
	"context"
	"errors"
	"io"
	"os"

	"golang.org/x/term"
)

// This file provides interruptible reads from a terminal. Without it, a program that handles SIGINT
// would keep waiting at a prompt after the user presses Ctrl-C.

// Keyboard reads from a terminal. Its methods return context.Canceled when the program is interrupted,
// after which the Keyboard must not be used again.
type Keyboard struct {
	File *os.File
	done <-chan struct{}
}

// NewKeyboard wraps a reader so that its reads can be interrupted. Closing the channel signals that the program
// was interrupted.
//
// For a terminal, the result is a *Keyboard. For other files, such as pipes, it is an interruptible
// reader of a different type. A reader that is not a file is returned unchanged.
func NewKeyboard(in io.Reader, done <-chan struct{}) io.Reader {
	f, ok := in.(*os.File)
	switch {
	case !ok:
		return in
	case term.IsTerminal(int(f.Fd())):
		return &Keyboard{f, done}
	}
	// Hide the concrete type, so that callers do not treat the file as a terminal and prompt for a
	// password.
	return struct{ io.Reader }{&Keyboard{f, done}}
}

// Read implements io.Reader.
func (r *Keyboard) Read(p []byte) (int, error) {
	text, err := await(r.done, func() ([]byte, error) {
		// Read into a separate buffer, because after an interrupt the caller may reuse p while this
		// read is still pending.
		own := make([]byte, len(p))
		n, err := r.File.Read(own)
		return own[:n], err
	})
	return copy(p, text), err
}

// Password reads a line without showing it.
func (r *Keyboard) Password() ([]byte, error) {
	fd := int(r.File.Fd())
	before, err := term.GetState(fd)
	if err != nil {
		return nil, err
	}
	line, err := await(r.done, func() ([]byte, error) { return term.ReadPassword(fd) })
	if errors.Is(err, context.Canceled) {
		err = errors.Join(err, term.Restore(fd, before)) // turn echo back on for the user's shell
	}
	return line, err
}

// await runs the given read function in a goroutine and returns its result. If the channel is closed
// first, await returns context.Canceled. A read from a terminal cannot be canceled, so the goroutine
// may then stay blocked until the program exits.
func await(done <-chan struct{}, read func() ([]byte, error)) ([]byte, error) {
	type answer struct {
		text []byte
		err  error
	}

	got := make(chan answer, 1)
	go func() {
		text, err := read()
		got <- answer{text, err}
	}()

	select {
	case a := <-got:
		return a.text, a.err
	case <-done:
		return nil, context.Canceled
	}
}
