package health

import (
	"slices"

	"rolekey/internal/report/finding"
)

// hideDetails returns a copy of list without the subjects' Detail texts. These texts come from the
// nodes, and may mention people who are not in the cluster state and so cannot be redacted by name.
func hideDetails(list finding.List) (hidden finding.List) {
	for _, f := range list {
		f.Subjects = slices.Clone(f.Subjects)
		for i := range f.Subjects {
			f.Subjects[i].Detail = ""
		}
		hidden = append(hidden, f)
	}
	return hidden
}

// hideHolders redacts findings about remaining access so that they show the kind of access and the
// affected nodes, but not who has it.
func hideHolders(list finding.List) (hidden finding.List) {
	for _, f := range list {
		hidden = append(hidden, finding.Finding{
			Code:     f.Code,
			Severity: f.Severity,
			Subjects: finding.About(finding.KindNode, f.ListNames(finding.KindNode)...),
			Text:     f.Text,
			Remedies: []finding.Remedy{finding.RunInCluster("gnt-cluster remaining").WithCondition("to see more, with the permission admin")},
		})
	}
	return hidden
}
