package health

import (
	"encoding/json"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// site is a healthy cluster of three nodes that changes only through commands.
type site struct {
	*statetest.Lab
	silent    cluster.NodeID // a node that does not answer the master
	remaining remaining.List
}

// verify runs and archives a verify job that has the given findings, and has missed the given nodes.
func (s *site) verify(found finding.List, missed ...cluster.NodeID) {
	id := s.Do(state.KindJobSubmit, state.JobSubmit{Ops: []json.RawMessage{[]byte(`{"OP_ID":"OP_CLUSTER_VERIFY"}`)}, Summary: []string{"VERIFY"}}).JobID
	s.Do(state.KindJobUpdate, state.JobUpdate{
		ID:       id,
		Status:   state.JobSuccess,
		OpResult: []json.RawMessage{[]byte(map[bool]string{true: "true", false: "false"}[len(found) == 0])},
		Findings: append(finding.List{}, found...),
		Coverage: &state.VerifyCoverage{Missed: missed},
	})
	s.Do(state.KindJobArchive, state.JobArchive{IDs: []int64{id}})
}

func (s *site) judge() (whole, public Verdict) {
	f := Facts{State: s.S, Now: s.Now.Add(time.Hour), Master: statetest.Name(1), Leads: true, Contacts: map[cluster.NodeID]Contact{}}
	for id := range s.S.Nodes {
		f.Contacts[id] = Contact{Version: s.S.Head().Version, Fresh: true, Masterd: MasterdWorks, Failed: id == s.silent}
	}
	f.Remaining = s.remaining
	return JudgeCluster(Assess(f))
}

func TestHeadlineAfterVerify(t *testing.T) {
	const (
		well    = "All is well. Every node follows the newest map."
		problem = "1 problem needs attention."
		missed  = "No problem is known, but the last verify missed node3.lab.test."
	)
	node3 := statetest.ID(3)
	type step = func(*site)
	var (
		passes = func(s *site) { s.verify(nil) }
		misses = func(s *site) { s.verify(nil, node3) }
		finds  = func(s *site) {
			s.verify(finding.List{{Code: "ENODEKEY", Severity: finding.Error, Subjects: finding.AboutNode(s.S.NameOf(node3), ""), Text: "has a copy"}})
		}
		remove = func(s *site) { s.Do(state.KindNodeRemove, state.NodeRemove{Node: node3}) }
		add    = func(s *site) { s.Add(3) }
		rename = func(s *site) {
			s.Do(state.KindNodeAddress, state.NodeAddress{Node: node3, Name: new(cluster.Name("new.lab.test"))})
		}
		drain   = func(s *site) { s.Do(state.KindClusterChange, state.ClusterChange{QueueDrained: new(true)}) }
		silence = func(s *site) { s.silent = node3 }
		lasting = func(s *site) {
			s.remaining = remaining.List{{Reason: remaining.RemovedMachine, Severity: remaining.Listed}}
		}
	)

	for name, c := range map[string]struct {
		steps    []step
		level    finding.Severity
		headline string
	}{
		"a healthy cluster":                 {[]step{passes}, finding.OK, well},
		"a node that joined later":          {[]step{remove, passes, add}, finding.OK, well},
		"a finding":                         {[]step{finds}, finding.Error, problem},
		"a finding and the next verify":     {[]step{finds, passes}, finding.OK, well},
		"a finding and a rename":            {[]step{finds, rename}, finding.Error, problem},
		"a finding and a removal":           {[]step{finds, rename, remove}, finding.OK, well},
		"a finding and a successor":         {[]step{finds, remove, add}, finding.OK, well},
		"a finding about the successor":     {[]step{remove, add, finds}, finding.Error, problem},
		"a missed node":                     {[]step{finds, misses}, finding.OK, missed},
		"a missed node and the next verify": {[]step{misses, passes}, finding.OK, well},
		"a missed node and a removal":       {[]step{misses, remove, add}, finding.OK, well},
		"a missed node and a rename":        {[]step{misses, rename}, finding.OK, "No problem is known, but the last verify missed new.lab.test."},
		"a missed node that is still down":  {[]step{misses, silence}, finding.Error, problem},
		"a missed node and lasting access": {
			[]step{misses, lasting}, finding.OK, "Revoked access that does not expire may remain on a removed machine. The last verify missed node3.lab.test.",
		},
		"a drain":                   {[]step{drain}, finding.OK, "No problem is known, but the job queue is drained."},
		"a drain and a finding":     {[]step{finds, drain}, finding.Error, problem + " The job queue is drained."},
		"a drain and a missed node": {[]step{misses, drain}, finding.OK, "No problem is known, but the last verify missed node3.lab.test and the job queue is drained."},
	} {
		s := &site{Lab: statetest.New(t)}
		s.Add(2)
		s.Add(3)
		s.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelLastVerify})
		for _, step := range c.steps {
			step(s)
		}

		if whole, public := s.judge(); whole.Level != c.level || whole.Headline != c.headline || public.Headline != c.headline {
			t.Errorf("%s: got %s %q, and %q for readers; want %s %q", name, whole.Level, whole.Headline, public.Headline, c.level, c.headline)
		}
	}
}
