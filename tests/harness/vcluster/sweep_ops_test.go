package vcluster

import (
	"fmt"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// sweptOp is an operation of the sweep. In its cluster node1 is the master, node2 the subject of most
// operations, and node3 another voter.
type sweptOp struct {
	name        string
	nodes, pool int
	locks       bool
	plan        func(*trial) sweptPlan
}

// sweptPlan is an operation in one cluster.
type sweptPlan struct {
	subject *Node // nil: node2
	change  Change
	call    func() error // of an operation that is no job
	// mustSucceed says that no temporary fault may fail the job.
	mustSucceed bool
	// check returns nil when the operation has its whole effect.
	check func(*state.State) error
}

func listSweptOps() []sweptOp {
	list := []sweptOp{
		{"promote", 4, 3, false, planRole(4, true)},
		{"promote-second", 2, 1, false, planRole(2, true)},
		{"promote-third", 3, 2, false, planRole(3, true)},
		{"demote-spare", 4, 4, false, planRole(4, false)},
		{"demote-of-3", 3, 3, false, planRole(2, false)},
		{"demote-of-4", 4, 4, false, planRole(2, false)},
		{"demote-of-5", 5, 5, false, planRole(2, false)},
		{"failover-of-2", 3, 2, false, planFailover},
		{"failover", 3, 3, false, planFailover},
		{"join", 3, 4, false, planJoin},
		{"certificates", 3, 3, false, planRenewal(everyRenewal["certificates"])},
		{"ca", 4, 3, false, planRenewal(everyRenewal["authority"])},
		{"ca-of-1", 2, 1, false, planRenewal(everyRenewal["authority"])},
		{"ssh", 3, 3, false, planRenewal(everyRenewal["SSH keys"])},
		{"signing", 3, 3, false, planRenewal(everyRenewal["signing keys"])},
		{"signing-locked", 3, 3, true, planRenewal(everyRenewal["signing keys"])},
		{"renew-all", 3, 3, false, planRenewal(everyRenewal["all"])},
	}
	for _, m := range manySteps {
		list = append(list, sweptOp{m.name, 5, 3, false, m.plan})
	}
	for _, m := range manySteps {
		if m.name == "offline" || m.name == "drain" {
			list = append(list, sweptOp{m.name + "-of-4", 4, 4, false, m.plan})
		}
	}
	return append(list, sweptOp{"remove-of-4", 4, 4, false, planRemovalOf4})
}

func planRemovalOf4(s *trial) sweptPlan {
	return sweptPlan{change: Remove(s.Node(2)), check: func(st *state.State) error {
		return counts(st, 3, func(*state.Node) bool { return true }, 3)
	}}
}

func (m manyStep) plan(s *trial) sweptPlan {
	if m.prepare != nil {
		m.prepare(s.Cluster)
	}
	s.lacksCandidate = m.name == "readd"
	return sweptPlan{change: m.change(s.Cluster), check: func(st *state.State) error { return m.reached(s.Cluster, st) }}
}

func planRole(node int, candidate bool) func(*trial) sweptPlan {
	return func(s *trial) sweptPlan {
		n := s.Node(node)
		return sweptPlan{subject: n, change: Candidate(n, candidate), check: func(st *state.State) error {
			if st.Node(n.ID).Flags.MasterCandidate != candidate {
				return fmt.Errorf("the job has succeeded, and %s has its old role", n.Short())
			}
			return nil
		}}
	}
}

func planRenewal(r listed) func(*trial) sweptPlan {
	r.change.ID = opcode.ClusterRenewCrypto
	return func(s *trial) sweptPlan {
		s.Pass(2 * time.Second) // certificates contain the second of their issue
		before := r.now(s.Cluster)
		return sweptPlan{change: r.change, mustSucceed: true, check: func(*state.State) error {
			if err := r.whole(s.Cluster); err != nil {
				return err
			}
			return s.none(before, func() []cluster.Digest { return r.now(s.Cluster) })
		}}
	}
}

func planFailover(s *trial) sweptPlan {
	call := func() error {
		c := rpc.NewLocalClient(s.Node(1).DialMasterd)
		defer c.Close()
		return c.Do(s.t.Context(), "POST", rpc.LocalFailover, rpc.FailoverRequest{To: string(s.Node(2).Name)}, new(rpc.FailoverReply))
	}
	return sweptPlan{call: call, check: func(*state.State) error { return nil }} // an election may undo it
}

func planJoin(s *trial) sweptPlan {
	n := s.newNode(len(s.Nodes) + 1)
	s.Nodes = append(s.Nodes, n)
	n.Start()
	s.awaitIdle()
	token, err := s.Token(n.Name)
	s.must(err)
	join := func() error {
		return n.local.Do(s.t.Context(), "POST", rpc.LocalJoin, rpc.JoinRequest{Token: token}, new(rpc.JoinReply))
	}
	return sweptPlan{subject: n, call: join, check: func(st *state.State) error {
		member := st.NodeByName(n.Name)
		if member == nil || !member.Joined {
			return fmt.Errorf("%s has not joined; the repeated command: %v", n.Short(), join())
		}
		if member.Flags.MasterCandidate || member.Flags.Offline || !hasFailedJob(st, opcode.Summary(opcode.NodeAdd, string(n.Name))) {
			return nil
		}
		_, err := s.runChange(Candidate(n, true)) // as verify advises
		return fmt.Errorf("the promotion of the new node has failed; the repeated one: %v", err)
	}}
}

func hasFailedJob(st *state.State, summary string) bool {
	for _, j := range st.Jobs {
		if j.Status == state.JobError && slices.Contains(j.Summary, summary) {
			return true
		}
	}
	return false
}

// A fault is one or several events, joined by "+". An event hits the master, the subject of the
// operation or another voter. "dead", "cut" and "full" last if they are the last event.
var (
	// Each moment gets all of these.
	constantFaults = []string{"dead-master", "dead-voter", "blackout"}
	// Each moment also gets one of each of these lists, in turn. The seed chooses the first.
	rotatingFaults = [][]string{
		{"cut-master", "cut-subject", "cut-voter", "dead-subject"},
		{"full-master", "full-subject", "full-voter"},
		slices.Concat(listTemporaryFaults(), []string{
			"failover", "blackout+dead-master", "cut-voter+dead-master", "full-voter+dead-master", "full-master+blackout",
			"cut-voter+blackout+dead-master",
		}),
	}
)

func listTemporaryFaults() (list []string) {
	for _, who := range []string{"master", "subject", "voter"} {
		for _, kind := range []string{"restart", "crash", "partition", "power", "pause"} {
			list = append(list, kind+"-"+who)
		}
	}
	return list
}
