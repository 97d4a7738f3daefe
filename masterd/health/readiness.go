package health

import (
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/readiness"
	"rolekey/masterd/state"
)

// AssessReadiness reports how well the cluster is prepared for an emergency, based on the state and on
// the reports of the responding nodes. The status and verify commands both show the result. It does not
// affect the cluster's health level.
func AssessReadiness(s *state.State, nodes map[cluster.NodeID]readiness.Node, now time.Time) readiness.Report {
	r := readiness.Report{
		Backup:       assessBackup(s, nodes),
		EmergencyKey: assessEmergencyKey(s, nodes, now),
		Voters:       len(s.Voters()),
		RecoveryKey:  assessRecoveryKey(s, now),
	}

	r.Notices = append(finding.List{}, listBackupNotices(s, r.Backup)...)
	if k := r.EmergencyKey; k != nil {
		r.Notices = append(r.Notices, listEmergencyNotices(s, nodes, k)...)
	}
	if r.Voters == 1 {
		r.Notices = append(r.Notices, describeSingleVoter(s))
	}
	r.Notices = append(r.Notices, listRecoveryNotices(s, r.RecoveryKey)...)
	return r
}

// AssessReadiness reports how well the cluster is prepared for an emergency, based on the last
// responses of the reachable nodes.
func (f *Facts) AssessReadiness() readiness.Report {
	nodes := make(map[cluster.NodeID]readiness.Node, len(f.Contacts))
	for id, c := range f.Contacts {
		if !c.Failed {
			nodes[id] = c.Readiness
		}
	}
	return AssessReadiness(f.State, nodes, f.Now)
}

func makeNotice(code finding.Code, about []finding.Subject, text string, remedies ...finding.Remedy) finding.Finding {
	return finding.Finding{Code: code, Severity: finding.OK, Advisory: true, Subjects: about, Text: text, Remedies: remedies}
}

func describeSingleVoter(s *state.State) finding.Finding {
	const enough = 3
	then := "only the recovery key can make another node master"
	switch {
	case len(s.Candidates()) == 1:
		then = "the cluster must be restored from a backup"
	case s.Recovery.Threshold == 0:
		then = "no other node can become master, because there is no recovery key"
	}

	const condition = "until there are three master candidates"
	remedy := finding.RunInCluster("gnt-node promote NODE").WithCondition(condition)
	switch {
	case len(s.Nodes) < enough:
		remedy = finding.RunInCluster("gnt-node add NAME").WithCondition(condition)
	case len(s.Candidates()) >= enough:
		remedy = finding.GiveAdvice("make sure that three master candidates run, and unlock any that is locked, " + finding.IfNotStolen +
			"; they then get their votes automatically")
	case s.Ganeti != nil: // Ganeti sync would undo a promotion made only in Rolekey
		remedy = finding.GiveAdvice("end a drain or hold, or promote a node in Ganeti").WithCondition(condition)
	}

	return makeNotice("single-voter", nil, "only one node votes: if it is lost, "+then, remedy)
}
