package cli

import (
	"io"

	"rolekey/tools/internal/cli/core"
)

// Report prints why a command failed, as the programs of this package do, and returns the exit
// code for it. For nil it prints nothing.
func Report(w io.Writer, err error) int {
	if err != nil {
		core.PrintError(w, err)
	}
	return core.FindExitCode(err)
}
