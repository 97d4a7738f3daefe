package core

import (
	"fmt"
	"io"
	"os"

	"rolekey/tools/internal/keyboard"
)

// OpenInput returns standard input, which is a *keyboard.Reader if a person types there.
func (a *App) OpenInput() io.Reader {
	if a.In == nil {
		return keyboard.Of(os.Stdin, a.Done)
	}
	return a.In
}

// ReadHidden prints a prompt, and reads a line without echo.
func (a *App) ReadHidden(in *keyboard.Reader, text string) ([]byte, error) {
	fmt.Fprint(a.Err, text)
	password, err := in.Password()
	fmt.Fprintln(a.Err)
	if err != nil {
		return nil, fmt.Errorf("read password: %w", err)
	}
	return password, nil
}
