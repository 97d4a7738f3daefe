package verdict

import (
	"fmt"
	"slices"
	"strings"

	"rolekey/internal/finding"
	"rolekey/internal/grants"
	"rolekey/internal/remaining"
	"rolekey/masterd/internal/health"
	"rolekey/masterd/rapi/wire"
)

func summarizeFindings(h *health.Assessment, list finding.List, doubts string) (level finding.Severity, headline string) {
	level = health.PickWorse(h.Level, list.FindWorst())

	problems, jobs := 0, 0
	for _, f := range list {
		if f.Severity.Rank() >= finding.Warning.Rank() {
			problems++
		}
	}
	for _, j := range h.State.Jobs {
		if !j.Status.Ended() {
			jobs++
		}
	}

	switch {
	case h.Stall != nil:
		return level, "Changes have stopped, so no access can be revoked."
	case !h.Leads && h.Master == "":
		return level, "The cluster has no master. A majority of the voters must be up to elect one."
	case !h.Leads:
		return level, fmt.Sprintf("%s is the master. Its page says whether all nodes follow.", h.Master)
	case problems == 1:
		return level, "1 problem needs attention."
	case problems > 1:
		return level, fmt.Sprintf("%d problems need attention.", problems)
	case level == finding.Unknown && h.Level != finding.Unknown && len(list.SelectCode(finding.Code(wire.GanetiUnchecked))) > 0:
		return level, "No problem is known, but Ganeti was not checked."
	case level == finding.Unknown:
		return level, "The master does not know the state of all nodes yet."
	case level == finding.Busy:
		return level, "A change is on its way. It needs no action."
	case level != finding.OK: // a service CA's key is exposed, and its rotation has not begun
		return level, "Revoked access may still work; gnt-cluster remaining lists it."
	case slices.ContainsFunc(h.Remaining, remaining.Entry.IsLasting):
		return level, "Revoked access that does not expire may remain on a removed machine."
	case doubts != "" && jobs > 0:
		return finding.Busy, fmt.Sprintf("No problem is known, but %s. Running jobs: %d.", doubts, jobs)
	case doubts != "":
		return level, "No problem is known, but " + doubts + "."
	case jobs > 0:
		return finding.Busy, fmt.Sprintf("All is well. Running jobs: %d.", jobs)
	}
	return level, "All is well. Every node follows the newest map."
}

// describeDoubts returns the caveats for the status headline, or "" if there are none. The caveats
// count the services that are stopped, and those not confirmed to use their current files.
//
// Another caveat is added if some checks for revoked access gave no result. It is left out if all those
// checks are prevented by a permanent part of the site's setup, such as LDAP.
func describeDoubts(h *health.Assessment, c grants.ServiceCounts) string {
	var clauses []string
	add := func(count int, e grants.Evidence) {
		if count == 1 {
			clauses = append(clauses, fmt.Sprintf("1 service is %s", e))
		} else if count > 1 {
			clauses = append(clauses, fmt.Sprintf("%d services are %s", count, e))
		}
	}

	add(c.Unconfirmed, grants.EvidenceUnconfirmed)
	add(c.Stopped, grants.EvidenceStopped)
	if len(h.NotChecked) > 0 && !h.HasOnlyLastingGaps {
		clauses = append(clauses, "revoked access was not checked everywhere")
	}
	return strings.Join(clauses, " and ")
}
