package rolesync

import (
	"testing"

	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/tools/ganeti"
)

// TestHookOmitsNotices: the hook gets the same entry from the master's list and from the job's findings.
func TestHookOmitsNotices(t *testing.T) {
	cfg := ganeti.Config{Nodes: []ganeti.Node{{Name: "own", Candidate: true}}}
	e := remaining.Entry{
		Holder:     remaining.Holder{Kind: remaining.Node, Name: "own"},
		Credential: remaining.Certificate,
		Reason:     remaining.NarrowedCertificate,
		Severity:   remaining.Listed,
	}

	for _, isNotice := range []bool{false, true} {
		e.IsNotice = isNotice
		r := run{cluster: fixedList{list: remaining.List{e}}, cfg: cfg, target: Target{Name: "own", IsAdded: true}}
		r.reportTarget(t.Context())
		fromJob := r.selectTasks(finding.List{e.AsFinding()}, nil)

		if (len(r.Tasks) == 0) != isNotice || (len(fromJob) == 0) != isNotice {
			t.Errorf("notice %t: got the tasks %q and %v", isNotice, r.Tasks, fromJob)
		}
	}
}
