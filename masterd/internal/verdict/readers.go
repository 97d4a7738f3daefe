package verdict

import (
	"slices"

	"rolekey/internal/finding"
)

// hideDetails removes what nodes say, because it may name people whom the state does not know.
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

// hideHolders keeps of the remaining access only what kind it is, and where.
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
