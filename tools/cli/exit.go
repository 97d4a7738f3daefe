package cli

import "rolekey/tools/internal/cli/core"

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
