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
}

// OpenStreams returns the standard files of the process. Reads from a terminal end when ctx is done,
// and control characters in the output are escaped. If edit is not nil, all text passes through it.
func OpenStreams(ctx context.Context, edit func(string) string) Streams {
	return Streams{
		In:  NewKeyboard(os.Stdin, ctx.Done()),
		Out: &safetext.Writer{Out: os.Stdout, Edit: edit},
		Err: &safetext.Writer{Out: os.Stderr, Edit: edit},
	}
}
