// Package jobtable joins the operations of the packages below masterd/internal/ops into the table
// from which the engine runs jobs.
package jobtable

import (
	"slices"

	"rolekey/masterd/internal/engine"
	"rolekey/masterd/internal/ops/accessops"
	"rolekey/masterd/internal/ops/clusterops"
	"rolekey/masterd/internal/ops/grantops"
	"rolekey/masterd/internal/ops/nodeops"
	"rolekey/masterd/internal/ops/rotateops"
)

// Table has all operations and steps.
var Table = &engine.Table{
	Operations: slices.Concat(nodeops.Operations, clusterops.Operations, accessops.Operations, rotateops.Operations, grantops.Operations),
	Steps:      slices.Concat(nodeops.Steps, accessops.Steps, rotateops.Steps),

	CheckOptions: rotateops.CheckNoRotate,
	WarnOfCommand: func(r *engine.Run, command func() (kind string, body any)) {
		grantops.WarnOfLostFiles(r, command)
		accessops.WarnOfMapFormat(r, command)
		accessops.WarnOfRecoveryKey(r, command)
	},
	Settle:       grantops.SettleGrants,
	NeedsOnlyMap: accessops.NeedsOnlyMap,
	Survey:       accessops.SurveyNodes,
	RecordAccess: accessops.RecordRemaining,
}
