package state

import (
	"cmp"
	"encoding/json"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/masterd/opcode"
)

// FindLastVerify returns the result of the newest verify job that ran to completion, or nil if there is
// none. The caller must not modify the result.
//
// Below feature level LevelLastVerify, the result is derived from the job list. It then disappears with
// its job, and has neither missed nodes nor failed logins.
func (s *State) FindLastVerify() *VerifyResult {
	if s.LastVerify != nil {
		return s.LastVerify
	}

	var removed []cluster.Name // nodes that were removed after the verify job
	for _, j := range slices.Backward(s.SortedJobs()) {
		if s.isVerifyResult(j) {
			return s.makeVerifyResult(j, VerifyCoverage{}, removed)
		}
		if j.hasSucceededAs(opcode.NodeRemove) {
			if op := opcode.ParseRequest(j.Ops[0]); !op.DryRun && s.NodeByName(cluster.Name(op.Node)) == nil {
				removed = append(removed, cluster.Name(op.Node))
			}
		}
	}
	return nil
}

// AsMember returns the identity under which verify's open findings refer to n. It is zero if n is nil.
func (n *Node) AsMember() VerifyMember {
	if n == nil {
		return VerifyMember{}
	}
	return VerifyMember{ID: n.UUID, Incarnation: n.Incarnation}
}

// FindMember returns the node that m refers to, or nil if that node has been removed or added again.
func (s *State) FindMember(m VerifyMember) *Node {
	if n := s.Node(m.ID); n != nil && n.Incarnation == m.Incarnation {
		return n
	}
	return nil
}

// hasSucceededAs reports whether the job has ended with success, and its only operation has the ID op.
func (j *Job) hasSucceededAs(op string) bool {
	return j.Status == JobSuccess && len(j.Ops) == 1 && opcode.ID(j.Ops[0]) == op
}

// isVerifyResult reports whether j is a verify job that replaces the result of the previous one. From
// feature level LevelLastVerify on, a dry run does not, because a dry run changes nothing.
func (s *State) isVerifyResult(j *Job) bool {
	return j.hasSucceededAs(opcode.ClusterVerify) && (s.FeatureLevel < LevelLastVerify || !opcode.ParseOptions(j.Ops[0]).DryRun)
}

// makeVerifyResult builds the result of the finished verify job j. removed lists the nodes that have
// left the cluster since j ended.
func (s *State) makeVerifyResult(j *Job, c VerifyCoverage, removed []cluster.Name) *VerifyResult {
	r := &VerifyResult{Job: j.ID, End: j.End, FailedLogins: c.FailedLogins, Open: c.Open}
	r.OK = len(j.OpResult) > 0 && json.Unmarshal(j.OpResult[0], &r.OK) == nil && r.OK
	r.Findings, _ = j.ListFindings() // jobs store no findings below feature level LevelFindings

	isNamed := map[cluster.Name]bool{}
	for _, name := range r.Findings.ListNames(finding.KindNode) {
		isNamed[cluster.Name(name)] = true
		if slices.Contains(removed, cluster.Name(name)) {
			r.Nodes = append(r.Nodes, VerifyNode{Name: cluster.Name(name)})
		}
	}

	isMissed := map[cluster.NodeID]bool{}
	for _, id := range c.Missed {
		isMissed[id] = true
	}
	for id, n := range s.Nodes {
		if isNamed[n.Name] || isMissed[id] {
			r.Nodes = append(r.Nodes, VerifyNode{Name: n.Name, ID: id, Added: n.CTime, Missed: isMissed[id]})
		}
	}

	slices.SortFunc(r.Nodes, func(a, b VerifyNode) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), CompareID(a.ID, b.ID))
	})
	return r
}

// storeVerify makes j the last verify if the update u has completed it. j already includes the update.
func (u *JobUpdate) storeVerify(j *Job, d *draft) error {
	var c VerifyCoverage
	if u.Coverage != nil {
		if err := d.checkCommandLevel(u); err != nil {
			return err
		}
		c = *u.Coverage
	}
	if len(c.Missed) > MaxNodes || len(c.FailedLogins) > MaxVerifyLogins {
		return cluster.Errorf(cluster.CodeTooLarge, "job %d: more than %d missed nodes or %d failed logins", j.ID, MaxNodes, MaxVerifyLogins)
	}
	if c.Open.MeasureJSON() > MaxOpenFindingBytes {
		return cluster.Errorf(cluster.CodeTooLarge, "job %d: open findings over %d bytes", j.ID, MaxOpenFindingBytes)
	}

	if d.FeatureLevel >= LevelLastVerify && d.isVerifyResult(j) {
		d.LastVerify = d.makeVerifyResult(j, c, nil)
	}
	return nil
}
