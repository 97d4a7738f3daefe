package cli

import (
	"io"

	"rolekey/tools/internal/cli/core"
)

// Exit codes.
const (
	ExitOK           = core.ExitOK
	ExitFailed       = core.ExitFailed
	ExitPending      = core.ExitPending   // committed, not yet effective on all nodes
	ExitNoQuorum     = core.ExitNoQuorum  // the cluster cannot decide
	ExitNoCluster    = core.ExitNoCluster // this machine is in no cluster
	ExitNotMaster    = core.ExitNotMaster // another node is the master
	ExitNodeSetup    = core.ExitNodeSetup // a node could not be set up
	ExitDeclined     = core.ExitDeclined  // the confirmation was declined
	ExitUnknownField = core.ExitUnknownField
)

// Report prints why a command failed, as the programs of this package do, and returns the exit
// code for it. For nil it prints nothing.
func Report(w io.Writer, err error) int {
	if err != nil {
		core.PrintError(w, err)
	}
	return core.FindExitCode(err)
}
