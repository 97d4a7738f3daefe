package verdict

import (
	"slices"

	"rolekey/internal/finding"
	"rolekey/internal/grants"
	"rolekey/masterd/internal/restarts"
)

const codeServiceProblem finding.Code = "service-problem"

// serviceNames has the units with their nodes, by evidence.
type serviceNames map[grants.Evidence][]string

// groupServices lists a unit with several grants once, under the worst evidence.
func groupServices(list []restarts.Observed) serviceNames {
	names := serviceNames{}
	listed := map[string]bool{}
	for _, e := range []grants.Evidence{grants.EvidenceFailed, grants.EvidenceStopped, grants.EvidenceUnconfirmed, grants.EvidenceConfirmed} {
		for _, s := range list {
			if name := s.Item.Unit() + " on " + string(s.Node); s.Evidence == e && !listed[name] {
				names[e] = append(names[e], name)
				listed[name] = true
			}
		}
		slices.Sort(names[e])
	}
	return names
}

func (n serviceNames) countServices() grants.ServiceCounts {
	return grants.ServiceCounts{
		Confirmed:   len(n[grants.EvidenceConfirmed]),
		Unconfirmed: len(n[grants.EvidenceUnconfirmed]),
		Stopped:     len(n[grants.EvidenceStopped]),
		Failed:      len(n[grants.EvidenceFailed]),
	}
}

// listFindings names the services that are not confirmed. Only failed ones change the level.
func (n serviceNames) listFindings() (list finding.List) {
	add := func(e grants.Evidence, code finding.Code, severity finding.Severity, text string) {
		if len(n[e]) > 0 {
			list = append(list, finding.Finding{
				Code:     code,
				Severity: severity,
				Subjects: finding.About(restarts.KindService, n[e]...),
				Text:     text,
				Remedies: []finding.Remedy{finding.RunInCluster("gnt-cluster grants status").WithCondition("for details")},
			})
		}
	}
	add(grants.EvidenceFailed, codeServiceProblem, finding.Warning, "failed, or still using former files")
	add(grants.EvidenceStopped, restarts.CodeStopped, finding.OK, "stopped")
	add(grants.EvidenceUnconfirmed, restarts.CodeUnconfirmed, finding.OK, "unconfirmed: not known to use the newest files")
	return list
}
