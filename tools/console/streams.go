package console

import (
	"context"
	"io"
	"os"

	"rolekey/internal/safetext"
)

// Streams holds the standard input, output and error of one run of a program.
type Streams struct {
	In       io.Reader
	Out, Err io.Writer

	// Edit rewrites the names of commands in the output, for example from "gnt-node" to "rolekey node". It
	// is nil if the names stay as they are.
	Edit func(string) string
}

// OpenStreams returns the standard files of the process, wrapped as by [NewStreams].
func OpenStreams(ctx context.Context, edit func(string) string) Streams {
	return NewStreams(ctx, os.Stdin, os.Stdout, os.Stderr, edit)
}

// NewStreams wraps stdin so that a read ends when ctx is done, and stdout and stderr so that control
// characters are escaped. If edit is not nil, all output passes through it.
func NewStreams(ctx context.Context, stdin io.Reader, stdout, stderr io.Writer, edit func(string) string) Streams {
	return Streams{
		In:   NewKeyboard(stdin, ctx.Done()),
		Out:  &safetext.Writer{Out: stdout, Edit: edit},
		Err:  &safetext.Writer{Out: stderr, Edit: edit},
		Edit: edit,
	}
}
