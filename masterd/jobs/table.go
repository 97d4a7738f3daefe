// Package jobs assembles the operations from the subpackages of masterd/ops into the table
// that the engine uses to run jobs.
package jobs

import (
	"slices"

	"rolekey/masterd/engine"
)

// Table holds all operations and steps that the job engine can run.
var Table = &engine.Table{
	Operations: slices.Concat(NodeOperations, ClusterOperations, PeopleOperations, RenewalOperations, GrantOperations),
	Steps:      slices.Concat(NodeSteps, PeopleSteps, RenewalSteps),

	CheckOptions: CheckNoRotate,
	WarnOfCommand: func(r *engine.Run, command func() (kind string, body any)) {
		WarnOfLostFiles(r, command)
		WarnOfRecoveryKey(r, command)
		WarnOfHoldings(r, command)
	},
	Settle:       SettleGrants,
	NeedsOnlyMap: NeedsOnlyMap,
	Survey:       SurveyNodes,
	RecordAccess: RecordRemaining,
}
