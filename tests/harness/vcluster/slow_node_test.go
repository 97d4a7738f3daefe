package vcluster

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"rolekey/masterd/roles"
	"rolekey/masterd/state"
)

// slowMaps makes the node take a time to store each map.
func (n *Node) slowMaps(delay time.Duration) { n.cache.mapDelay.Store(int64(delay)) }

func TestSlowNodeCompletesCommands(t *testing.T) {
	runLastingTrial(t, 5, Options{}, func(s *trial) {
		s.Node(5).slowMaps(8 * time.Second)
		removal, err := s.changePerson(roles.AdminRequest{Name: "bob", Remove: true, Force: true})
		s.must(err)
		for _, j := range []*state.Job{removal, s.Must(Candidate(s.Node(4), true)), s.Must(Candidate(s.Node(4), false)), s.Must(Candidate(s.Node(4), true))} {
			if len(j.Unreachable) > 0 {
				s.t.Errorf("%v has not waited for %v", j.Summary, j.Unreachable)
			}
		}
		s.Node(5).slowMaps(0)
	})
}

func TestSlowNodeCompletesItsOwnRoleChange(t *testing.T) {
	runLastingTrial(t, 5, Options{}, func(s *trial) {
		for _, isCandidate := range []bool{true, false} {
			s.Node(4).slowMaps(8 * time.Second)
			if j := s.Must(Candidate(s.Node(4), isCandidate)); len(j.Unreachable) > 0 {
				s.t.Errorf("candidate %t: the job has not waited for %v: %v", isCandidate, j.Unreachable, j.Findings)
			}
			s.Node(4).slowMaps(0)
			s.Pass(time.Minute)
		}
	})
}

// checkAdditionIsComplete adds a person, and fails unless the job has waited for all nodes.
func (s *trial) checkAdditionIsComplete() {
	s.addPerson("carol")
	st, err := s.State()
	s.must(err)
	found := false
	for _, j := range st.Jobs {
		if !strings.Contains(fmt.Sprint(j.Summary), "carol") {
			continue
		}
		found = true
		if len(j.Unreachable) > 0 {
			s.t.Errorf("%v has not waited for %v", j.Summary, j.Unreachable)
		}
	}
	if !found {
		s.t.Error("no job has added the person")
	}
}

func TestSlowNodeCompletesAddition(t *testing.T) {
	runLastingTrial(t, 5, Options{}, func(s *trial) {
		s.Node(5).slowMaps(8 * time.Second)
		s.checkAdditionIsComplete()
		s.Node(5).slowMaps(0)
	})
}

func TestLateMasterdCompletesAddition(t *testing.T) {
	runLastingTrial(t, 5, Options{}, func(s *trial) {
		delay := &s.other().socks.masterdDelay
		delay.Store(int64(2 * time.Second))
		time.AfterFunc(6*time.Second, func() { delay.Store(0) })
		s.checkAdditionIsComplete()
	})
}

// TestG4SlowNodeLeavesLimitOpen: nobody has looked for lines on that node that defeat the new limit.
func TestG4SlowNodeLeavesLimitOpen(t *testing.T) {
	runLastingTrial(t, 5, Options{}, func(s *trial) {
		s.Node(5).slowMaps(8 * time.Second)
		j, err := s.changePerson(roles.AdminRequest{Name: "bob", From: &[]string{"192.0.2.0/24"}, Force: true})
		if s.must(err); len(j.Unreachable) != 1 {
			s.t.Errorf("unreachable: %v, want the slow node", j.Unreachable)
		}
		s.Node(5).slowMaps(0)
		s.Pass(time.Minute)
	})
}

func TestSlowNodeHoldsUpNoOtherJob(t *testing.T) {
	runLastingTrial(t, 5, Options{}, func(s *trial) {
		s.Node(5).slowMaps(14 * time.Second)
		first, err := s.SubmitTo(s.Node(1), Candidate(s.Node(4), true))
		s.must(err)
		s.Pass(7 * time.Second)
		s.Node(5).slowMaps(0)
		_, err = s.SubmitTo(s.Node(1), pool(4))
		s.must(err)
		s.Pass(time.Second)
		if st, err := s.State(); err != nil || st.Jobs[first].Status.Ended() || st.Params.CandidatePoolSize != 4 {
			s.t.Fatalf("the second job has waited for the first: %v", err)
		}
		j, err := s.runJob(func(*Node) (int64, error) { return first, nil })
		if s.must(err); len(j.Unreachable) > 0 {
			s.t.Errorf("the first job has not waited for %v", j.Unreachable)
		}
	})
}

func TestSlowNodeIsNotCalledDown(t *testing.T) {
	runLastingTrial(t, 5, Options{}, func(s *trial) {
		s.Node(5).slowMaps(time.Minute)
		j, err := s.changePerson(roles.AdminRequest{Name: "bob", Remove: true, Force: true})
		s.must(err)
		for _, text := range []string{fmt.Sprint(j.Findings, j.Progress), fmt.Sprint(j.Unreachable), fmt.Sprint(s.readFindings())} {
			if !strings.Contains(text, "slow") || strings.Contains(text, "firewall") || strings.Contains(text, "--offline") || strings.Contains(text, "does not answer") {
				s.t.Errorf("it says: %s", text)
			}
		}
		s.Node(5).slowMaps(0)
		s.Pass(time.Minute)
	})
}

func TestSilentNodeGetsNoMoreTime(t *testing.T) {
	runLastingTrial(t, 5, Options{}, func(s *trial) {
		s.Partition(s.Node(5))
		began := s.Now()
		if j := s.Must(Candidate(s.Node(4), true)); len(j.Unreachable) != 1 || s.Now()-began > 12*time.Second {
			s.t.Errorf("after %v: unreachable %v", s.Now()-began, j.Unreachable)
		}
	})
}
