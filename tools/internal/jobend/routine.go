package jobend

import (
	"slices"

	"rolekey/internal/finding"
	"rolekey/internal/remaining"
	"rolekey/tools/internal/output"
)

// abridgesFinding reports whether f should be printed without its details and remedies. On a terminal,
// that is done for the routine consequences of taking a node out of service, which require no action.
// Non-advisory findings, and findings whose code this release does not know, are printed in full.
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
	// A CA rotation is routine unless it is stuck, in which case the finding has details.
	return f.Code == "roots-rotating" && len(f.ListDetails()) == 0
}

// abridgeFinding shortens f to one line: it drops the details and remedies, and moves the expiry time
// into the text. For a finding about a removed machine it omits that time, which is valid only under
// the conditions stated in the details.
func abridgeFinding(f finding.Finding) finding.Finding {
	if f.Until != nil && !hasReason(f, remaining.RemovedMachine) {
		f.Text += "; this ends by " + output.FormatTime(*f.Until)
	}

	f.Until = nil
	f.Remedies = nil
	return omitDetails(f)
}

// ReplaceAdvice finds the remedies that suggest the given command, and replaces them with the given
// remedy. It is used to avoid suggesting the command that the user has just run.
func (j *Job) ReplaceAdvice(command string, next finding.Remedy) {
	for _, f := range j.Findings {
		if i := slices.IndexFunc(f.Remedies, func(r finding.Remedy) bool { return r.Command == command }); i >= 0 {
			f.Remedies[i] = next
		}
	}
}
