package units

import (
	"fmt"
	"maps"
	"strings"
	"time"

	"rolekey/internal/finding/textform"
	"rolekey/internal/unitctl"
	"rolekey/rpc"
)

// lostGrant is a grant that the node has lost, and whose unit has not been reloaded, started or stopped
// since. The reload fails if the unit's configuration names the deleted files.
type lostGrant struct {
	Unit string        `json:"unit"`
	At   time.Duration `json:"at"` // by the monotonic clock
}

// forgetLostGrants forgets the losses that a unit has loaded. isLoaded is as for dropChanges.
func (r *Reloader) forgetLostGrants(u *unit, isLoaded func(change) bool) {
	maps.DeleteFunc(r.lost, func(_ string, l lostGrant) bool {
		return l.Unit == u.name && isLoaded(change{Kind: kindReload, At: l.At})
	})
}

// describeReload reports a reload that is due. If it has failed, the report names the unit's lost grants.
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
	return !report.Pending && !report.Manual && u.status.State == unitctl.Active
}
