package cli

import (
	"io"

	"rolekey/tools/cli/core"
)

// Exit codes.
const (
	ExitOK           = core.ExitOK
	ExitFailed       = core.ExitFailed
	ExitPending      = core.ExitPending   // the change is committed, but not yet effective on all nodes
	ExitNoQuorum     = core.ExitNoQuorum  // the cluster has no quorum to make decisions
	ExitNoCluster    = core.ExitNoCluster // this machine is in no cluster
	ExitNotMaster    = core.ExitNotMaster // another node is the master
	ExitNodeSetup    = core.ExitNodeSetup // a node could not be set up
	ExitDeclined     = core.ExitDeclined  // the confirmation was declined
	ExitUnknownField = core.ExitUnknownField
)

// Report prints err to w in the format of this package's programs, and returns the matching exit code.
// If err is nil, it prints nothing.
func Report(w io.Writer, err error) int {
	if err != nil {
		core.PrintError(w, err)
	}
	return core.FindExitCode(err)
}
