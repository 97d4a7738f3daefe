package jobend

import (
	"slices"

	"rolekey/internal/finding"
	"rolekey/internal/remaining"
	"rolekey/tools/internal/output"
)

// abridgesFinding reports whether a terminal gets f without its details and remedies. That holds for the
// usual consequences of taking a node out of service, which need no step. What is open, and what this
// release does not know, is printed in full.
func (e Ending) abridgesFinding(f finding.Finding) bool {
	if !e.IsTerminal || !e.ChangesNode || e.DryRun || !f.Advisory {
		return false
	}

	switch {
	case hasReason(f, remaining.Offline), hasReason(f, remaining.Unreachable):
		return true
	case hasReason(f, remaining.OnlyExpires), hasReason(f, remaining.RemovedMachine),
		f.Code == "certificates-kept", f.Code == "revoked-accepted":
		return f.Until != nil
	}
	return f.Code == "roots-rotating" && len(f.ListDetails()) == 0 // a rotation that is stuck has a detail
}

// abridgeFinding returns a finding that takes one line. A removed machine gets no date, because that
// holds only with the reservations in the details.
func abridgeFinding(f finding.Finding) finding.Finding {
	if f.Until != nil && !hasReason(f, remaining.RemovedMachine) {
		f.Text += "; this ends by " + output.FormatTime(*f.Until)
	}

	f.Until = nil
	f.Remedies = nil
	return omitDetails(f)
}

// ReplaceAdvice replaces the remedies that advise a command which the user has just run.
func (j *Job) ReplaceAdvice(command string, next finding.Remedy) {
	for _, f := range j.Findings {
		if i := slices.IndexFunc(f.Remedies, func(r finding.Remedy) bool { return r.Command == command }); i >= 0 {
			f.Remedies[i] = next
		}
	}
}
