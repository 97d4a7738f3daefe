package cli

import (
	"io"

	"rolekey/tools/cli/core"
	"rolekey/tools/console"
)

// Exit codes.
const (
	ExitOK           = console.ExitOK
	ExitFailed       = console.ExitFailed
	ExitPending      = console.ExitPending   // the change is committed, but not yet effective on all nodes
	ExitNoQuorum     = console.ExitNoQuorum  // the cluster has no quorum to make decisions
	ExitNoCluster    = console.ExitNoCluster // this machine is in no cluster
	ExitNotMaster    = console.ExitNotMaster // another node is the master
	ExitNodeSetup    = console.ExitNodeSetup // a node could not be set up
	ExitDeclined     = console.ExitDeclined  // the confirmation was declined
	ExitUnknownField = console.ExitUnknownField
)

// Report prints err to w in the format of this package's programs, and returns the matching exit code.
// If err is nil, it prints nothing.
func Report(w io.Writer, err error) int {
	if err != nil {
		core.PrintError(w, err)
	}
	return core.FindExitCode(err)
}
