// Package jobtable assembles the operations from the subpackages of masterd/internal/ops into the table
// that the engine uses to run jobs.
package jobtable

import (
	"slices"

	"rolekey/masterd/engine"
	"rolekey/masterd/internal/ops/accessops"
	"rolekey/masterd/internal/ops/clusterops"
	"rolekey/masterd/internal/ops/grantops"
	"rolekey/masterd/internal/ops/nodeops"
	"rolekey/masterd/internal/ops/rotateops"
)

// Table holds all operations and steps that the job engine can run.
var Table = &engine.Table{
	Operations: slices.Concat(nodeops.NodeOperations, clusterops.ClusterOperations, accessops.PeopleOperations, rotateops.RenewalOperations, grantops.GrantOperations),
	Steps:      slices.Concat(nodeops.NodeSteps, accessops.PeopleSteps, rotateops.RenewalSteps),

	CheckOptions: rotateops.CheckNoRotate,
	WarnOfCommand: func(r *engine.Run, command func() (kind string, body any)) {
		grantops.WarnOfLostFiles(r, command)
		accessops.WarnOfRecoveryKey(r, command)
		accessops.WarnOfHoldings(r, command)
	},
	Settle:       grantops.SettleGrants,
	NeedsOnlyMap: accessops.NeedsOnlyMap,
	Survey:       accessops.SurveyNodes,
	RecordAccess: accessops.RecordRemaining,
}
