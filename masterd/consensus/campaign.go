package consensus

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/hashicorp/raft"

	"rolekey/cluster"
)

// errNoVote is returned when a non-voter tries to become leader. Only voters can be elected.
var errNoVote = errors.New("ask for leadership: this node has no vote")

// AskLeader asks the leader to transfer its leadership to this node, by sending it a vote request with
// raft's LeadershipTransfer flag. The leader then stops accepting commands, sends the rest of the log,
// and lets this node be elected. AskLeader returns once the leader has started the transfer.
//
// This gives a voter no additional power. The voter could start an election instead, but that would
// leave the cluster without a leader for a moment.
func (n *Node) AskLeader(ctx context.Context, leader raft.ServerID) error {
	if !n.Votes(n.cfg.ID) {
		return errNoVote
	}

	last, term := n.lastEntry()
	ask := raft.RequestVoteRequest{
		RPCHeader:          n.buildHeader(),
		Term:               n.Term() + 1,
		LastLogIndex:       last,
		LastLogTerm:        term,
		LeadershipTransfer: true,
	}

	ended := make(chan error, 1)
	go func() {
		// This goroutine cannot leak, because the call times out after voteTimeout.
		ended <- n.transport.callPeer(leader, MessageRequestVote, voteTimeout, wire{Message: &ask}, new(raft.RequestVoteResponse))
	}()
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Campaign makes this node start an election, even if there is a leader. It does so by passing the
// local raft instance a TimeoutNow request, which a leader normally sends to its successor. The usual
// rules of raft still apply: a voter with a longer log than this node refuses its vote. Campaign
// returns once the election has started.
func (n *Node) Campaign(ctx context.Context) error {
	if n.Leads() {
		return errors.New("ask for leadership: this node leads")
	}
	if !n.Votes(n.cfg.ID) {
		return errNoVote
	}
	_, err := n.transport.Handle(ctx, &Message{from: n.cfg.ID, name: MessageTimeoutNow, cmd: &raft.TimeoutNowRequest{RPCHeader: n.buildHeader()}})
	return err
}

// Campaigns reports whether this node is running for election, that is, in raft's candidate state.
func (n *Node) Campaigns() bool { return n.raft.State() == raft.Candidate }

// yieldLeadership handles a vote request with which a voter asks this leader for the leadership (see
// AskLeader). It either starts the transfer and returns the encoded response, or refuses with an error.
// ok is false if the caller must pass the request on to raft instead; see isHandoverRequest.
func (n *Node) yieldLeadership(ctx context.Context, v *raft.RequestVoteRequest) (answer []byte, ok bool, err error) {
	to := raft.ServerID(v.ID)
	rules := n.readRules()
	if !n.isHandoverRequest(v) {
		return nil, false, nil
	}

	if rules.Master {
		return nil, true, cluster.Errorf(cluster.CodeConflict, "this leader hands over on no other server's request (failover-by=master)")
	}
	if n.Votes(to) && n.handing.Load() == 0 && (n.Stuck(to) || !n.Storing(ctx, []raft.ServerID{to})[to]) {
		return nil, true, cluster.Errorf(cluster.CodeConflict, "this leader does not hand over to the server: %v", ErrNotStored)
	}

	if !n.Votes(to) || !n.handing.CompareAndSwap(0, 1) {
		if rules.Majority {
			err = cluster.Errorf(cluster.CodeConflict, "this leader does not hand over to a server without a vote, or twice at a time")
		}
		return nil, rules.Majority, err
	}

	n.watchdog.Go(func() {
		if err := n.beginTransfer(to).Error(); err != nil {
			n.cfg.Logger.Info("raft: leadership was not handed over", "to", to, "error", err)
		}
	})

	answer, err = json.Marshal(raft.RequestVoteResponse{RPCHeader: n.buildHeader(), Term: n.Term()})
	return answer, true, err
}

// isHandoverRequest reports whether the vote request v asks this leader to transfer its leadership to
// the sender.
//
// Two other kinds of vote request also have the LeadershipTransfer flag, and yield false. One comes
// from the target of a transfer that is already running. The other is a delayed request from an
// election that is over. checkVoteRequest does not filter delayed requests, so they must not be able to
// start a transfer.
func (n *Node) isHandoverRequest(v *raft.RequestVoteRequest) bool {
	isSuccessor := *n.transferTarget.Load() == LeaderTerm{v.Term - 1, raft.ServerID(v.ID)}
	return v.LeadershipTransfer && n.Leads() && v.Term > n.Term() && !isSuccessor
}

// Transfer transfers this node's leadership to the given server. The caller must first have verified
// that the server can store log entries, since a transfer can otherwise hang; see isTransferHung.
func (n *Node) Transfer(ctx context.Context, to raft.ServerID) error {
	n.handing.Add(1)
	return addErrorCode("transfer leadership", n.awaitFuture(ctx, n.beginTransfer(to)))
}

// Resign transfers the leadership to another voter that is able to store log entries. The voter is
// picked at random. With a fixed choice, two voters that both fail at the master's work could pass the
// leadership back and forth.
//
// With the setting failover-by=master (Rules.Master), Resign prefers the node that the map lists as
// master. That master itself resigns only if the other voters alone form a working majority. Without
// this rule, a single voter could gain the leadership by refusing to cooperate until the master's work
// fails.
func (n *Node) Resign(ctx context.Context) error {
	others := slices.DeleteFunc(n.listVoters(), func(id raft.ServerID) bool { return id == n.cfg.ID || !n.IsAnswering(id) })
	if len(others) > 0 {
		others = slices.Collect(maps.Keys(n.Storing(ctx, others)))
	}

	switch {
	case len(others) == 0:
		return errors.New("transfer leadership: no other voter stores entries")
	case n.readRules().Master && n.findMaster() == n.cfg.ID && n.transport.countSteady(others) <= len(n.listVoters())/2:
		return errors.New("transfer leadership: the other voters are no working majority (failover-by=master)")
	case n.readRules().Master && slices.Contains(others, n.findMaster()):
		return n.Transfer(ctx, n.findMaster())
	}
	return n.Transfer(ctx, others[rand.N(len(others))])
}

// transfer is the future of a leadership transfer. If the transfer fails, its Error method clears the
// Node's transferTarget.
type transfer struct {
	raft.Future
	n *Node
}

// beginTransfer starts a leadership transfer to the given server. The caller must already have
// incremented n.handing, and must call Error on the result exactly once, which decrements the counter.
func (n *Node) beginTransfer(to raft.ServerID) raft.Future {
	return transfer{n.raft.LeadershipTransferToServer(to, raft.ServerAddress(to)), n}
}

// Error implements raft.Future.
func (t transfer) Error() error {
	defer t.n.handing.Add(-1)
	err := t.Future.Error()
	if err != nil {
		t.n.transferTarget.Store(new(LeaderTerm))
	}
	if !errors.Is(err, raft.ErrLeadershipTransferInProgress) {
		t.n.transferEnded.Store(new(time.Now()))
	}
	return err
}

func (n *Node) buildHeader() raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(n.cfg.ID), Addr: []byte(n.cfg.ID)}
}

// lastEntry returns the index and term of the newest log entry on disk. It returns zeros if raft does
// not report them; other voters refuse a vote request with these zeros.
func (n *Node) lastEntry() (index, term uint64) {
	s := n.raft.Stats()
	index, err := strconv.ParseUint(s["last_log_index"], 10, 64)
	if err != nil {
		return 0, 0
	}
	if term, err = strconv.ParseUint(s["last_log_term"], 10, 64); err != nil {
		return 0, 0
	}
	return index, term
}
