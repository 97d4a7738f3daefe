package verdict

import (
	"slices"

	"rolekey/internal/finding"
	"rolekey/masterd/internal/health"
)

// addStall puts the finding that changes have stopped before the others, and drops their commands for
// the cluster, which could not be committed. Findings that cast doubt on the master keep all their steps.
func addStall(list finding.List, stall finding.Finding) finding.List {
	out := finding.List{stall}
	for _, f := range list {
		if c := health.Condition(f.Code); c != health.Fork && c != health.RefusesLog {
			f.Remedies = slices.DeleteFunc(slices.Clone(f.Remedies), func(r finding.Remedy) bool { return r.Where == finding.Cluster })
		}
		out = append(out, f)
	}
	return out
}
