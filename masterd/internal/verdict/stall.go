package verdict

import (
	"slices"

	"rolekey/internal/finding"
	"rolekey/masterd/internal/health"
)

// addStall prepends stall, the finding that the cluster cannot commit changes, to list. It removes
// cluster commands from the other findings' remedies, since they could not be committed. Findings that
// suggest that the master's own state is wrong keep all their remedies.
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
