// Command rolekey is all programs of Rolekey in one file. It answers to their names, too:
// the link gnt-node does what "rolekey node" does. The packages tools/cli, tools/noded and
// tools/masterd do the work.
//
// Exit codes: those of the program that it runs; 1 if there is no such program.
package main

import (
	"os"

	"rolekey/tools/internal/dispatch"
)

func main() { os.Exit(dispatch.Run(os.Args)) }
