package remaining

import "rolekey/internal/finding"

// AsFinding returns the entry as a finding. Its code is "remaining-" and the reason.
func (e Entry) AsFinding() finding.Finding {
	f := finding.Finding{
		Code: finding.Code("remaining-" + e.Reason), Severity: finding.Warning, Advisory: e.Severity == Listed,
		Subjects: []finding.Subject{{Kind: finding.Kind(e.Holder.Kind), Name: e.Holder.Name, Detail: e.Detail}},
		Text:     "a revoked " + string(e.Credential) + " may still work",
		Until:    e.Until, Remedies: []finding.Remedy{finding.GiveAdvice(e.Remedy)},
	}
	if e.Node != "" {
		f.Subjects = append(finding.AboutNode(e.Node, ""), f.Subjects...)
	}
	if !e.Severity.IsDismissible() {
		f.Severity = finding.Error
	}
	return f
}

// ListFindings returns one finding for each entry.
func (l List) ListFindings() finding.List {
	findings := make(finding.List, len(l))
	for i, e := range l {
		findings[i] = e.AsFinding()
	}
	return findings
}
