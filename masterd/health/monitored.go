package health

import (
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

// IsMonitored reports whether f, a finding of verify, is about a problem that the master checks
// continuously, so that the current Assessment supersedes f. The result is false for findings about sshd
// and its key files, which verify checks more thoroughly.
func IsMonitored(f finding.Finding) bool {
	if c := Condition(f.Code); c == SSHDRefuses || c == CannotWrite {
		return false
	}
	if slices.Contains(wire.GanetiCodes, wire.GanetiCode(f.Code)) || hasMonitoredRemedy(f) {
		return true
	}
	family, _, _ := strings.Cut(string(f.Code), "-")
	return IsCondition(f.Code) || f.Code == CodeRotation || f.Code == CodeReturned || family == "remaining"
}

// hasMonitoredRemedy reports whether f is about unaccepted SSH host keys or about the custom certificate
// of the remote API. The finding's code does not show this: verify uses the same codes for other
// problems, and released codes cannot change. The function therefore compares f's remedies with those
// that this package gives for the two problems.
func hasMonitoredRemedy(f finding.Finding) bool {
	monitored := AdviseRAPICertificate()
	for _, name := range f.ListNames(finding.KindNode) {
		n := &state.Node{Name: cluster.Name(name)}
		monitored = slices.Concat(monitored, NewHostKeys.ListRemedies(n), WrongHostKeys.ListRemedies(n))
	}
	return slices.ContainsFunc(f.Remedies, func(r finding.Remedy) bool { return slices.Contains(monitored, r) })
}
