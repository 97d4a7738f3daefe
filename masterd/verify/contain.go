package verify

import "rolekey/internal/task"

// runEach runs checks one after another. One that panics is an error in the report, and the
// others go on.
func (c *check) runEach(checks ...func()) {
	for _, one := range checks {
		if err := task.ContainFunc(one); err != nil {
			c.addFinding("ERROR", CodeClusterConfig, "cluster", "", "A check was not completed: "+err.Error()).
				setRemedy(RepairNone, "this is a bug of Rolekey: report it with this line")
		}
	}
}
