package units

import (
	"fmt"
	"maps"
	"strings"
	"time"

	"rolekey/internal/report/textform"
	"rolekey/noded/system"
	"rolekey/rpc"
)

// lostGrant is a grant that was removed from this node, and whose unit has not been reloaded, started
// or stopped since. The reload fails if the unit's configuration still refers to the deleted files.
type lostGrant struct {
	Unit string        `json:"unit"`
	At   time.Duration `json:"at"` // monotonic time at which the grant was removed
}

// forgetLostGrants cleans up r.lost, the removed grants whose unit still needs a reload. It deletes
// each grant of u whose removal the unit has loaded. isLoaded reports whether the unit has loaded a
// given change.
func (r *Reloader) forgetLostGrants(u *unit, isLoaded func(change) bool) {
	maps.DeleteFunc(r.lost, func(_ string, l lostGrant) bool {
		return l.Unit == u.name && isLoaded(change{Kind: kindReload, At: l.At})
	})
}

// describeReload returns the report for a unit that needs a reload. If the reload has failed, the
// report lists the unit's grants that were removed from this node, as the likely cause.
func (r *Reloader) describeReload(u *unit) rpc.UnitReport {
	var lost []string
	for name, l := range r.lost {
		if l.Unit == u.name {
			lost = append(lost, name)
		}
	}

	report := u.describeActivity(&u.reload, textform.UnitDue)
	report.FilesGone = len(lost) > 0 && u.hasFailedRunning(report)
	if report.FilesGone {
		report.Problem = fmt.Sprintf("the files of grant %s are gone, so stop or reconfigure the unit: %s",
			strings.Join(sortUnique(lost), ", "), report.Problem)
	}
	return report
}

// hasFailedRunning reports whether the unit runs, and its reload or restart has failed.
func (u *unit) hasFailedRunning(report rpc.UnitReport) bool {
	return !report.Pending && !report.Manual && u.status.State == system.UnitActive
}
