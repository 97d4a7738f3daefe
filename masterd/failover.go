package masterd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/internal/task"
	"rolekey/masterd/consensus"
	"rolekey/masterd/ops"
	"rolekey/masterd/rapi"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// A failover is a call on the local socket rather than a job, because only the master runs jobs, and
// the node that takes over is not the master yet. An interrupted failover needs no cleanup: the leader
// takes back a voting right that it granted for the failover, an election finishes by itself, and the
// next master completes what the old one had committed. The administrator just runs the command again.
const (
	failoverLimit   = 30 * time.Second
	failoverCommits = 15 // on slow disks, the timeout grows to the duration of this many commits
	campaignTries   = 5
	// handoverRetry is the interval at which a request for a handover is repeated while the leader is busy.
	handoverRetry = 500 * time.Millisecond
	// electionPoll is the interval for polling the state of an election. Polling is needed because raft
	// sends no notification when an election is lost.
	electionPoll = 5 * time.Millisecond
)

// Failover implements rapi.Backend.
func (d *Daemon) Failover(ctx context.Context, to string, by audit.Caller) (rpc.FailoverReply, error) {
	return d.moveMaster(audit.WithCaller(ctx, by), to)
}

// failover moves the master role to this node, or from this node to another one.
func (d *Daemon) failover(ctx context.Context, r *rpc.FailoverRequest) (any, error) {
	return d.Failover(ctx, r.To, describeLocalCaller(ctx))
}

func (d *Daemon) moveMaster(ctx context.Context, to string) (rpc.FailoverReply, error) {
	m, err := d.running()
	if err != nil {
		return rpc.FailoverReply{}, err
	}

	limit := max(failoverLimit, failoverCommits*m.node.Timing().Commit)
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	began := time.Now()
	f := &failover{m: m}
	if to == "" {
		err = f.takeOver(ctx)
	} else {
		err = f.handOver(ctx, to)
	}
	f.reply.Version = m.keeper.View().At()

	m.log.Info("master failover", zap.String("to", string(f.reply.Master)), zap.String("from", string(f.reply.Previous)),
		zap.Stringer("version", f.reply.Version), zap.Strings("steps", f.reply.Steps), zap.Duration("took", time.Since(began)), zap.Error(err))
	d.audit.Write(audit.Event{
		Act:     ops.MasterFailover.Act,
		Caller:  audit.CallerOf(ctx),
		Target:  string(f.reply.Master),
		Before:  audit.Values{"master": string(f.reply.Previous)},
		Version: f.reply.Version,
	}.Of(err))

	if errors.Is(err, context.DeadlineExceeded) && cluster.CodeOf(err) == cluster.CodeInternal {
		err = cluster.Errorf(cluster.CodeNoQuorum, "the failover was not complete within %s", limit).
			WithHint("do not stop the old master yet; gnt-cluster getmaster tells who is master; the command may be run again")
	}
	return f.reply, err
}

// failover holds the state of one transfer of the master role while it is in progress.
type failover struct {
	m     *candidate
	reply rpc.FailoverReply
}

func (f *failover) did(format string, args ...any) {
	f.reply.Steps = append(f.reply.Steps, fmt.Sprintf(format, args...))
}

// begin records the old and the new master in f.reply. It returns an error if the chosen node is
// already the master and the local node is raft's leader.
func (f *failover) begin(st *state.State, to *state.Node) error {
	f.reply.Master = to.Name
	f.reply.Previous = st.NameOf(st.Master)
	if to.UUID == st.Master && f.m.node.Leads() {
		return cluster.Errorf(cluster.CodeConflict,
			"This commands must be run on the node where you want the new master to be. %s is already the master", to.Name)
	}
	return nil
}

// takeOver makes this node, which must be a voter, the leader. The other voters elect it, as they would
// if the current leader had died.
func (f *failover) takeOver(ctx context.Context) error {
	f.awaitState(ctx)

	m := f.m
	st := m.node.State()
	self := st.Node(m.self.UUID)
	if self == nil {
		return cluster.Errorf(cluster.CodeUnavailable, "this candidate has not received the cluster's state yet").WithHint("try again in a moment")
	}
	if err := f.begin(st, self); err != nil {
		return cmp.Or(m.checkSuccessorClock(ctx, self), err)
	}
	if err := m.checkSuccessorClock(ctx, self); err != nil {
		return err
	}

	f.replaces(m.node.Leader())
	if !m.node.Votes(m.node.ID()) {
		hint := fmt.Sprintf("run on the master, %s: gnt-cluster master-failover --to %s", f.reply.Previous, self.Name)
		if len(m.listVoters()) == 1 {
			hint = fmt.Sprintf("%s is the only voter: if it is down, start it; if it is lost for good, see gnt-cluster recover --help; otherwise %s",
				f.reply.Previous, hint)
		}
		return cluster.Errorf(cluster.CodeConflict, "Node %s is a candidate that does not vote, and so cannot take over by itself", self.Name).
			WithHint("%s", hint)
	}
	if st.Params.MovesMaster() == cluster.FailoverByMaster {
		return cluster.Errorf(cluster.CodeConflict, "In this cluster only the master hands its role over (failover-by=master)").
			WithHint("run on the master, %s: gnt-cluster master-failover --to %s; if that master hangs, run on the other voters: gnt-cluster evict %s",
				f.reply.Previous, self.Name, f.reply.Previous)
	}

	cluster.MarkUnsure(ctx) // an election that this node starts goes on after an error
	for range campaignTries {
		leads, err := f.campaign(ctx)
		if err != nil {
			return err
		}
		if leads {
			err := f.awaitMasterRole(ctx, self)
			f.notePrevious(st.Head().Version)
			return err
		}
	}

	cluster.ClearUnsure(ctx)
	return cluster.Errorf(cluster.CodeUnavailable, "the voters elected another node each time, which holds more of the log").
		WithHint("gnt-cluster getmaster tells who is master; the command may be run again")
}

// awaitState waits until a node that has just restarted has rebuilt its state. Until a leader confirms
// its log, such a node has only its last snapshot. A timeout is ignored, because the later steps of the
// failover report the cause.
func (f *failover) awaitState(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, failoverLimit/2)
	defer cancel()
	_ = task.Until(ctx, electionPoll, func() (bool, error) { return f.m.node.Resumed(), nil })
}

// campaign tries once to become leader, and reports whether this node leads. First it
// asks the leader to hand over, which is fastest. If the leader does not, it asks all
// voters for their votes.
func (f *failover) campaign(ctx context.Context) (bool, error) {
	n := f.m.node
	leader, err := f.awaitLeader(ctx)
	if err != nil || leader == n.ID() {
		return err == nil, err
	}

	if leads, err := f.ask(ctx, leader); leads || err != nil {
		return leads, err
	}

	if problem := n.Disk(); problem != "" {
		return false, cluster.Errorf(cluster.CodeNoQuorum, "This node cannot become master, because %v: %s", consensus.ErrNotStored, problem).
			WithHint("free or repair that disk; the present master works on")
	}
	if err := f.catchUp(ctx, leader); err != nil {
		return false, err
	}

	if err := ctx.Err(); err != nil {
		return false, err
	}
	if err := n.Campaign(ctx); err != nil && !n.Leads() {
		return false, err
	}
	f.did("asked all voters for their votes")
	leader, err = f.awaitLeader(ctx)
	return leader == n.ID(), err
}

// replaces records leader, raft's current leader, as the previous master in f.reply. This is more
// reliable than the state, which may list an earlier master if this node was cut off.
func (f *failover) replaces(leader raft.ServerID) {
	id, _, err := consensus.ParseServerID(leader)
	if n := f.m.node.State().Node(id); err == nil && n != nil && id != f.m.self.UUID {
		f.reply.Previous = n.Name
	}
}

// notePrevious finds out which master this node has replaced, and stores the name in f.reply.Previous.
// It takes the last other master that is listed in the maps after the given version. The maps are
// needed because this node may have been elected without ever seeing that master as raft's leader.
func (f *failover) notePrevious(since cluster.Version) {
	st := f.m.node.State()
	for _, e := range st.After(since) {
		if m, err := candmap.DecodeMap(e.Payload); err == nil && m.Master != f.m.self.UUID {
			f.reply.Previous = st.NameOf(m.Master)
		}
	}
}

// ask asks the current leader to transfer leadership to this node, and reports whether this node became
// the leader.
//
// After this node has lost elections, the voters refuse its vote requests for a while. ask waits for the
// end of that back-off, and returns an error if ctx ends first. An election of this node would fail in
// the meantime, and its higher term would cut this node off from the leader's log.
func (f *failover) ask(ctx context.Context, leader raft.ServerID) (bool, error) {
	n := f.m.node
	timeout := 2 * n.Timing().Election
	request := func() error {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		return n.AskLeader(ctx, leader)
	}

	err := request()
	for cluster.CodeOf(err) == cluster.CodeBusy && n.Disk() == "" {
		if task.Pause(ctx, handoverRetry, nil) != nil {
			return false, cluster.Errorf(cluster.CodeNoQuorum, "the master does not hand over yet: %v", err).
				WithHint("try again later, or run on the master, %s: gnt-cluster master-failover --to %s", f.reply.Previous, f.reply.Master)
		}
		err = request()
	}
	if err != nil {
		f.did("the master did not hand over: %v", err)
		return false, nil
	}

	f.did("asked the master to hand over")
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return task.Until(ctx, electionPoll, func() (bool, error) { return n.Leads(), nil }) == nil, nil
}

// awaitLeader waits until raft has a leader and this node is not campaigning, and returns that leader.
func (f *failover) awaitLeader(ctx context.Context) (leader raft.ServerID, err error) {
	n := f.m.node
	err = task.Until(ctx, electionPoll, func() (bool, error) {
		leader = n.Leader()
		return leader != "" && !n.Campaigns(), nil
	})
	return leader, err
}

// catchUp waits until this node's raft log is as long as the leader's log is now. If this node
// campaigned with a shorter log, the voters would abandon their leader and yet not elect this node. If
// the leader cannot be queried, catchUp does not wait.
func (f *failover) catchUp(ctx context.Context, leader raft.ServerID) error {
	id, _, err := consensus.ParseServerID(leader)
	if err != nil {
		return err
	}
	seen, err := f.m.peers.Ask(ctx, id)
	if err != nil {
		f.did("the master does not tell how long its log is: %v", err)
		return nil
	}
	return task.Until(ctx, electionPoll, func() (bool, error) { return f.m.node.LastIndex() >= seen.Last, nil })
}

// awaitMasterRole waits until this node, which has just been elected, has published the map that lists it
// as master, and can work without the old master.
func (f *failover) awaitMasterRole(ctx context.Context, self *state.Node) error {
	err := task.Until(ctx, electionPoll, func() (bool, error) {
		if f.m.leadership.holder() != nil {
			return f.isIndependent(self), nil
		}
		if !f.m.node.Leads() {
			return false, cluster.Errorf(cluster.CodeNoQuorum, "this node was elected, and lost leadership before the failover was complete").
				WithHint("gnt-cluster getmaster tells who is master; the command may be run again")
		}
		return false, nil
	})

	if err == nil {
		f.did("elected, and working as master")
	}
	return err
}

// advisePromotion returns the hint for a failover to a node n that is not a master candidate.
func advisePromotion(n *state.Node) string {
	promote := "gnt-node modify --master-candidate=yes " + string(n.Name)
	if n.Flags.MasterCapable {
		return promote
	}
	return fmt.Sprintf("the node is not master capable; if you trust it with the cluster's keys: gnt-node modify --master-capable=yes %s; then: %s",
		n.Name, promote)
}

// handOver transfers leadership from this node to the candidate that ref identifies. If that candidate
// is not a voter, it is made one first.
func (f *failover) handOver(ctx context.Context, ref string) error {
	l := f.m.leadership.holder()
	if l == nil {
		return cmp.Or(f.m.checkClocks(ctx), f.m.Ready(), errJustElected)
	}

	st := f.m.node.State()
	to := rapi.Find(st, ref)
	if to == nil {
		return cluster.Errorf(cluster.CodeNotFound, "Node '%.64s' not known", ref)
	}

	if err := f.begin(st, to); err != nil {
		return err
	}
	if !to.Flags.MasterCandidate {
		return cluster.Errorf(cluster.CodeConflict, "Node %s is not among the nodes marked as master candidates; only these can become master", to.Name).
			WithHint("%s", advisePromotion(to))
	}
	if err := f.m.checkSuccessorClock(ctx, to); err != nil {
		return err
	}

	term := f.m.node.Term()
	if err := l.HandOver(ctx, to, f.did); err != nil {
		return err
	}
	return f.awaitSuccessor(ctx, to, term)
}

// awaitSuccessor waits until the local map lists the given node as the master, and that master can work
// without the local node. oldTerm is the raft term in which the local node was the leader.
func (f *failover) awaitSuccessor(ctx context.Context, to *state.Node, oldTerm uint64) error {
	n := f.m.node
	old := f.m.self.UUID
	return task.Until(ctx, electionPoll, func() (bool, error) {
		switch now := f.m.keeper.View().Map.Master; {
		case n.Term() > oldTerm && n.Leads():
			cluster.ClearUnsure(ctx)
			return false, cluster.Errorf(cluster.CodeUnavailable, "%s did not keep the master role, and %s was elected again", to.Name, f.reply.Previous).
				WithHint("check the load and the network of %s; the command may be run again", to.Name)
		case now == to.UUID:
			return f.isIndependent(to), nil
		case now != old:
			return false, cluster.Errorf(cluster.CodeUnavailable, "%s became master instead", n.State().NameOf(now))
		}
		return false, nil
	})
}

// isIndependent reports whether the new master would keep its majority if any one other node stopped.
// It checks both the map's voters and raft's voters. If the old master was the only voter, the vote
// must first have moved to the new master.
//
// A failover must wait for this condition before it reports success, because the administrator may stop
// the old master right afterwards.
func (f *failover) isIndependent(master *state.Node) bool {
	servers, err := f.m.node.Servers()
	if err != nil {
		return false
	}

	var inMap, inRaft []raft.ServerID
	for _, c := range f.m.keeper.View().Map.Candidates {
		if c.Voter {
			inMap = append(inMap, consensus.ServerID(c.UUID, c.Incarnation))
		}
	}
	for _, s := range servers {
		if s.Suffrage == raft.Voter {
			inRaft = append(inRaft, s.ID)
		}
	}

	alone := []raft.ServerID{consensus.ServerID(master.UUID, master.Incarnation)}
	mayLoseOther := func(voters []raft.ServerID) bool { return len(voters) >= 3 || slices.Equal(voters, alone) }
	return mayLoseOther(inMap) && mayLoseOther(inRaft)
}
