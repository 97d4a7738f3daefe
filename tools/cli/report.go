package cli

import "io"

// Report prints why a command failed, as the programs of this package do, and returns the exit
// code for it. For nil it prints nothing.
func Report(w io.Writer, err error) int {
	if err != nil {
		printError(w, err)
	}
	return findExitCode(err)
}
