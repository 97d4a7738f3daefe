package health

import (
	"slices"

	"rolekey/internal/report/finding"
)

// addStall prepends to the list a finding that says that the cluster cannot commit changes. Cluster
// commands cannot take effect in that situation, so they are removed from the other findings' remedies.
// A finding keeps all its remedies if it suggests that the master's own state is wrong.
func addStall(list finding.List, stall finding.Finding) finding.List {
	out := finding.List{stall}
	for _, f := range list {
		if c := Condition(f.Code); c != Fork && c != RefusesLog {
			f.Remedies = slices.DeleteFunc(slices.Clone(f.Remedies), func(r finding.Remedy) bool { return r.Where == finding.Cluster })
		}
		out = append(out, f)
	}
	return out
}
