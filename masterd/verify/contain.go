package verify

import (
	"rolekey/internal/task"
	"rolekey/masterd/rapi/wire"
)

// runEach runs checks one after another. If a check panics, the panic is added to the report as an
// error, and the remaining checks still run.
func (c *check) runEach(checks ...func()) {
	for _, one := range checks {
		if err := task.ContainFunc(one); err != nil {
			c.hasPanicked = true
			c.addFinding("ERROR", wire.CodeClusterConfig, "cluster", "", "A check was not completed: "+err.Error()).
				setRemedy(RepairNone, "this is a bug of Rolekey: report it with this line")
		}
	}
}
