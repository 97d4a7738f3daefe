package cli

import (
	"bufio"
	"fmt"
	"io"
	"strings"

	"rolekey/internal/safetext"
)

// requireConfirmation asks a question, and reads the answer from standard input.
func (a *app) requireConfirmation(question string) error {
	if a.askQuestion(a.openInput(), question) {
		return nil
	}
	return &exitError{ExitDeclined, "Declined; nothing was changed."}
}

// askQuestion asks a question on standard error. Everything except y or yes means no.
func (a *app) askQuestion(in io.Reader, question string) bool {
	_, _ = a.held.WriteTo(safetext.Raw(a.err)) // the question may be about these notes
	fmt.Fprintf(a.err, "%s\ny/[n]: ", question)
	line, err := bufio.NewReader(io.LimitReader(in, 1<<10)).ReadString('\n')
	if err != nil {
		fmt.Fprintln(a.err)
	}
	line = strings.ToLower(strings.TrimSpace(line))
	return line == "y" || line == "yes"
}
