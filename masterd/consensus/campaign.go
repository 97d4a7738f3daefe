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

// errNoVote is returned by a node without a vote, which cannot be elected.
var errNoVote = errors.New("ask for leadership: this node has no vote")

// AskLeader asks the leader to transfer its leadership to this node. It sends a vote request
// with the mark that raft uses for a leadership transfer. The leader then accepts no more
// commands, sends the rest of the log, and lets this node be elected. This gives a voter
// no additional power: it could also campaign, but then the cluster would have no leader
// for a moment. AskLeader returns when the leader has started the transfer.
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
	go func() { // ends with the call, which has a time limit
		ended <- n.transport.callPeer(leader, MessageRequestVote, voteTimeout, wire{Message: &ask}, new(raft.RequestVoteResponse))
	}()
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Campaign starts an election although there is a leader. It sends its own raft the
// message that a leader sends to its successor. The usual rules of raft still apply: a
// voter with a longer log than this node refuses its vote. Campaign returns when the
// election has started.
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

// Campaigns reports whether this node is asking for votes.
func (n *Node) Campaigns() bool { return n.raft.State() == raft.Candidate }

// yieldLeadership starts a leadership transfer to a voter that requested it with AskLeader, and
// returns the answer. ok is false if raft itself must answer the request; see isHandoverRequest.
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

// isHandoverRequest reports whether a vote request asks this leader to hand over. Two other kinds have
// the same mark: that of the successor during a transfer, and a late one from an election that is over.
// The latter must change nothing, because checkVoteRequest admits it without applying any rule.
func (n *Node) isHandoverRequest(v *raft.RequestVoteRequest) bool {
	isSuccessor := *n.transferTarget.Load() == Office{v.Term - 1, raft.ServerID(v.ID)}
	return v.LeadershipTransfer && n.Leads() && v.Term > n.Term() && !isSuccessor
}

// Transfer hands leadership to a server. The caller must have seen it store an entry; see isTransferHung.
func (n *Node) Transfer(ctx context.Context, to raft.ServerID) error {
	n.handing.Add(1)
	return addErrorCode("transfer leadership", n.awaitFuture(ctx, n.beginTransfer(to)))
}

// Resign hands leadership to a voter that stores entries. It chooses at random, so that two voters which
// cannot work do not pass it back and forth. Where the others elect only the master, it chooses that one.
//
// That master itself resigns only if the other voters are a working majority without it. Otherwise a single
// voter could make the master's work fail by withholding its part, and be given the role.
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

// transfer is a leadership transfer. If it fails, this leader hands over to nobody.
type transfer struct {
	raft.Future
	n *Node
}

// beginTransfer starts a transfer. The caller has counted it in handing, and must call Error once.
func (n *Node) beginTransfer(to raft.ServerID) raft.Future {
	return transfer{n.raft.LeadershipTransferToServer(to, raft.ServerAddress(to)), n}
}

// Error implements raft.Future.
func (t transfer) Error() error {
	defer t.n.handing.Add(-1)
	err := t.Future.Error()
	if err != nil {
		t.n.transferTarget.Store(new(Office))
	}
	if !errors.Is(err, raft.ErrLeadershipTransferInProgress) {
		t.n.transferEnded.Store(new(time.Now()))
	}
	return err
}

func (n *Node) buildHeader() raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(n.cfg.ID), Addr: []byte(n.cfg.ID)}
}

// lastEntry returns index and term of the newest entry on disk. It returns zeros if raft
// does not report them, and then the other voters refuse.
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
