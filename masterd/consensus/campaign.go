package consensus

import (
	"context"
	"encoding/json"
	"errors"
	"strconv"
	"sync/atomic"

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
		RPCHeader: n.buildHeader(), Term: n.Term() + 1, LastLogIndex: last, LastLogTerm: term, LeadershipTransfer: true,
	}
	ended := make(chan error, 1)
	go func() { // ends with the call, which has a time limit
		ended <- n.transport.callPeer(leader, MessageRequestVote, messageTimeout, wire{Message: &ask}, new(raft.RequestVoteResponse))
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
func (n *Node) yieldLeadership(v *raft.RequestVoteRequest) (answer []byte, ok bool, err error) {
	to, rules := raft.ServerID(v.ID), n.readRules()
	if !n.isHandoverRequest(v) {
		return nil, false, nil
	}
	if !n.Votes(to) || !n.handing.CompareAndSwap(0, 1) {
		if rules.Majority {
			err = cluster.Errorf(cluster.CodeConflict, "this leader does not hand over to a server without a vote, or twice at a time")
		}
		return nil, rules.Majority, err
	}
	n.watchdog.Go(func() {
		defer n.handing.Add(-1)
		if err := n.watchTransfer(n.raft.LeadershipTransferToServer(to, raft.ServerAddress(to))).Error(); err != nil {
			n.cfg.Logger.Info("raft: leadership was not handed over", "to", to, "error", err)
		}
	})
	answer, err = json.Marshal(raft.RequestVoteResponse{RPCHeader: n.buildHeader(), Term: n.Term()})
	return answer, true, err
}

// isHandoverRequest reports whether a vote request asks this leader to hand over. Two other kinds have
// the same mark: that of the successor during a transfer, and a late one from an election that is over.
// The latter must change nothing, because mayElect admits it without applying any rule.
func (n *Node) isHandoverRequest(v *raft.RequestVoteRequest) bool {
	isSuccessor := *n.transferTarget.Load() == Office{v.Term - 1, raft.ServerID(v.ID)}
	return v.LeadershipTransfer && n.Leads() && v.Term > n.Term() && !isSuccessor
}

// Transfer hands leadership to a server.
func (n *Node) Transfer(ctx context.Context, to raft.ServerID) error {
	n.handing.Add(1)
	defer n.handing.Add(-1)
	return noQuorum("transfer leadership", n.awaitFuture(ctx, n.watchTransfer(n.raft.LeadershipTransferToServer(to, raft.ServerAddress(to)))))
}

// Resign hands leadership to the voter with the longest log.
func (n *Node) Resign(ctx context.Context) error {
	n.handing.Add(1)
	defer n.handing.Add(-1)
	return noQuorum("transfer leadership", n.awaitFuture(ctx, n.watchTransfer(n.raft.LeadershipTransfer())))
}

// transfer is a leadership transfer. If it fails, this leader hands over to nobody.
type transfer struct {
	raft.Future
	target *atomic.Pointer[Office]
}

func (n *Node) watchTransfer(f raft.Future) raft.Future { return transfer{f, &n.transferTarget} }

// Error implements raft.Future.
func (t transfer) Error() error {
	err := t.Future.Error()
	if err != nil {
		t.target.Store(new(Office))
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

// Timing returns raft's time limits.
func (n *Node) Timing() Timing { return n.cfg.Timing }
