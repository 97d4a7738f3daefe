// Command rolekey combines all of Rolekey's programs in one executable. It can also be invoked through
// links that have the programs' names: the link gnt-node does the same as "rolekey node". The programs
// are implemented in the packages tools/cli, tools/noded and tools/masterd.
//
// The exit code is that of the selected program, or 1 if there is no such program.
package main

import (
	"os"

	"rolekey/tools/programs"
)

func main() { os.Exit(programs.Run(os.Args)) }
