// Package keyboard reads what a person types at a terminal. A program that handles SIGINT
// would otherwise wait on at a question, whatever the person presses.
package keyboard

import (
	"context"
	"errors"
	"io"
	"os"

	"golang.org/x/term"
)

// Reader is a terminal. Its functions return context.Canceled when the program is interrupted.
// Then it cannot be used any more.
type Reader struct {
	File *os.File
	done <-chan struct{}
}

// Of returns a Reader if in is a terminal. For other files, such as a pipe, it returns another
// reader that can be interrupted. done is closed when the program is interrupted.
func Of(in io.Reader, done <-chan struct{}) io.Reader {
	f, ok := in.(*os.File)
	switch {
	case !ok:
		return in
	case term.IsTerminal(int(f.Fd())):
		return &Reader{f, done}
	}
	return struct{ io.Reader }{&Reader{f, done}} // hides that it could ask for a password
}

// Read implements io.Reader.
func (r *Reader) Read(p []byte) (int, error) {
	text, err := await(r.done, func() ([]byte, error) {
		own := make([]byte, len(p)) // the caller may use p again when it is interrupted
		n, err := r.File.Read(own)
		return own[:n], err
	})
	return copy(p, text), err
}

// Password reads a line without showing it.
func (r *Reader) Password() ([]byte, error) {
	fd := int(r.File.Fd())
	before, err := term.GetState(fd)
	if err != nil {
		return nil, err
	}
	line, err := await(r.done, func() ([]byte, error) { return term.ReadPassword(fd) })
	if errors.Is(err, context.Canceled) {
		err = errors.Join(err, term.Restore(fd, before)) // or the shell would show nothing
	}
	return line, err
}

// await returns what read returns, or an error when done is closed. Nothing can end a read from
// a terminal, so that goes on until the program ends.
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
