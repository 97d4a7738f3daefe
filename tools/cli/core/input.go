package core

import (
	"fmt"
	"io"

	"rolekey/internal/safetext"
	"rolekey/tools/console"
)

// ReadHidden prints a prompt, and reads a line without echo.
func (a *App) ReadHidden(in *console.Keyboard, text string) ([]byte, error) {
	fmt.Fprint(a.Err, text)
	password, err := in.Password()
	fmt.Fprintln(a.Err)
	if err != nil {
		return nil, fmt.Errorf("read password: %w", err)
	}
	return password, nil
}

// RequireConfirmation asks a yes/no question and reads the answer from standard input. Unless the user
// agrees, it returns an error with console.ExitDeclined.
func (a *App) RequireConfirmation(question string) error {
	if a.AskQuestion(a.In, question) {
		return nil
	}
	return console.ErrDeclined
}

// AskQuestion asks a question on standard error. Everything except y or yes means no.
func (a *App) AskQuestion(in io.Reader, question string) bool {
	// Print the buffered messages from PrintNote first, because the question may refer to them.
	_, _ = a.held.WriteTo(safetext.Raw(a.Err))
	if a.IgnoresYes {
		fmt.Fprintln(a.Err, "The next question is a safety check, so -y does not answer it.")
	}

	return console.AskQuestion(in, a.Err, question)
}
