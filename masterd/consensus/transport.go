package consensus

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"rolekey/cluster"
	"rolekey/masterd/state"
)

// Timeouts and size limits of the transport.
const (
	// messageTimeout is the timeout for one message, excluding the time for disk writes.
	messageTimeout = 2 * time.Second

	// voteTimeout is the timeout for a vote request. It allows for the slowest supported writes,
	// because the voter's disk may be slower than this node's.
	voteTimeout     = messageTimeout + writesPerMessage*maxWrite
	snapshotTimeout = 60 * time.Second
	maxSnapshot     = state.MaxSnapshot // maximum size in bytes; a snapshot is sent in one message
)

// errClosed is the error of every call after the transport was closed.
var errClosed = errors.New("raft transport is closed")

// Sender sends an encoded message to a peer and returns the encoded answer. Package
// masterd implements it with the RPC gate, which authenticates the peer.
type Sender interface {
	Send(ctx context.Context, to raft.ServerID, message string, body []byte) ([]byte, error)
}

// Hooks are the callbacks that connect raft with the candidate map and the rest of masterd. They must
// not block. Each may be nil.
type Hooks struct {
	// MayDepose reports whether the given server may make the leader step down by responding with a
	// higher term. Without this hook, every server that receives the log could depose the leader.
	MayDepose func(raft.ServerID) bool

	// Confirmed is called when a message shows that server id has stored the log up to index and has
	// seen term.
	Confirmed func(id raft.ServerID, term, index uint64)

	// TermRefused is called when a server claims a term that is too far ahead.
	TermRefused func(id raft.ServerID, term uint64)

	// Contradicted is called when this node starts to block server id for a while, because the server
	// has tried to change committed entries.
	Contradicted func(id raft.ServerID, why error)

	// Map returns version and hash of the newest map that the voters have signed.
	Map func() (cluster.Version, cluster.Digest)

	// Rules returns the additional restrictions on which servers this node follows and votes for. If
	// Rules is nil, these restrictions are off. The other checks of raft's messages still apply.
	Rules func() Rules

	// Voters and Master return the voters and the master that the signed map lists.
	Voters func() []raft.ServerID
	Master func() raft.ServerID

	// Ask queries another server for its view of who leads. The error is ECONNREFUSED if nothing
	// listens at the server's address. If Ask is nil, a dead leader is replaced only after raft's own
	// timeout.
	Ask func(context.Context, raft.ServerID) (Stance, error)

	// Late returns an explanation, for an error message, of why the given servers have not stored the
	// newest log entries. It may query these servers.
	Late func([]raft.ServerID) string
}

// Transport implements raft.Transport on top of Rolekey's RPC layer. It does not pipeline messages, so
// the RPC gate authorizes each message separately, and refuses the very next one from a revoked peer.
// All methods may be called concurrently.
type Transport struct {
	local  raft.ServerID
	sender Sender
	hooks  Hooks // set before raft starts
	terms  termLimit
	inbox  chan raft.RPC

	// The following callbacks are set before raft starts, and may be nil. The first decides whether
	// raft may see a response with a higher term. The second is called when this leader tells another
	// server to take over.
	checkHigherTerm func(id raft.ServerID, own, said uint64) error
	handing         func(to raft.ServerID)
	allowance       func() time.Duration   // extra timeout for disk writes; see Node.allowForWrites
	keepsTerm       func(term uint64) bool // whether a heartbeat may take the fast path; see Node.keepsTerm

	heartbeatMu sync.RWMutex
	heartbeat   func(raft.RPC)

	matchMu      sync.Mutex
	match        map[raft.ServerID]confirmation
	matchChanged chan struct{}               // closed and replaced when match changes
	failing      map[raft.ServerID]time.Time // when each server began failing to store entries
	// The field unstored holds, for each server that failed to write a request to disk, the position of
	// that request's last entry. If several requests failed in one term, the lowest position is kept.
	unstored map[raft.ServerID]LogPosition
	repaired map[raft.ServerID]time.Time // when each server last resumed storing entries after being stuck
	answered map[raft.ServerID]time.Time // when each server last responded
	refusing map[raft.ServerID]bool      // servers that reject this leader's log; see Node.RefusesLog

	ctx   context.Context // cancelled when the transport is closed
	close context.CancelFunc
}

// confirmation records how much of the log a peer claims to have stored: the index of the newest entry,
// and the term in which the claim was made.
//
// The field life is a generation counter that increases when the peer starts again with an empty log.
// Responses to requests from an earlier generation are ignored.
type confirmation struct{ life, term, index uint64 }

var (
	_ raft.Transport   = (*Transport)(nil)
	_ raft.WithPreVote = (*Transport)(nil)
	_ raft.WithClose   = (*Transport)(nil)
)

// NewTransport returns a transport for the server named local.
func NewTransport(local raft.ServerID, sender Sender) *Transport {
	ctx, cancel := context.WithCancel(context.Background())
	return &Transport{
		local:        local,
		sender:       sender,
		inbox:        make(chan raft.RPC),
		match:        map[raft.ServerID]confirmation{},
		matchChanged: make(chan struct{}),
		failing:      map[raft.ServerID]time.Time{},
		unstored:     map[raft.ServerID]LogPosition{},
		repaired:     map[raft.ServerID]time.Time{},
		answered:     map[raft.ServerID]time.Time{},
		refusing:     map[raft.ServerID]bool{},
		ctx:          ctx,
		close:        cancel,
	}
}

// Close cancels all running calls and refuses new ones. It does not use the disk, so it can also cut
// off a leader whose disk hangs.
func (t *Transport) Close() error {
	t.close()
	return nil
}

// Consumer implements raft.Transport.
func (t *Transport) Consumer() <-chan raft.RPC { return t.inbox }

// LocalAddr implements raft.Transport. The server's ID serves as its raft address; the real network
// address is in the candidate map.
func (t *Transport) LocalAddr() raft.ServerAddress { return raft.ServerAddress(t.local) }

// EncodePeer implements raft.Transport.
func (t *Transport) EncodePeer(id raft.ServerID, _ raft.ServerAddress) []byte { return []byte(id) }

// DecodePeer implements raft.Transport.
func (t *Transport) DecodePeer(b []byte) raft.ServerAddress { return raft.ServerAddress(b) }

// AppendEntriesPipeline implements raft.Transport. It is not supported.
func (t *Transport) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

// SetHeartbeatHandler implements raft.Transport.
func (t *Transport) SetHeartbeatHandler(cb func(raft.RPC)) {
	t.heartbeatMu.Lock()
	defer t.heartbeatMu.Unlock()
	t.heartbeat = cb
}

// AppendEntries implements raft.Transport.
func (t *Transport) AppendEntries(id raft.ServerID, _ raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	before := t.confirmedBy(id)
	limit := t.findTimeout()
	if isHeartbeat(args) {
		limit = messageTimeout
	}

	err := t.callPeer(id, MessageAppendEntries, limit, wire{Message: args}, resp)
	if err == nil {
		err = t.checkTerm(id, args.Term, resp.Term)
	}
	if err == nil && isHeartbeat(args) && !resp.Success && t.hooks.Rules != nil && t.hooks.Rules().Majority {
		// Report the rejection as an error. Raft would take any rejected heartbeat as a sign that there
		// is another leader.
		err = fmt.Errorf("%s refuses a heartbeat", id)
	}

	if err == nil {
		t.noteAnswer(id)
	}
	t.noteRefusal(id, err, !isHeartbeat(args) && resp.Success)
	if isHeartbeat(args) {
		return err
	}

	// Do not record CodeEvicted as a failure to store entries, because it reveals nothing about the
	// peer's disk.
	if cluster.CodeOf(err) != cluster.CodeEvicted {
		t.noteStored(id, args, resp, err)
	}
	if err == nil && resp.Success {
		t.noteConfirmation(id, confirmation{before.life, args.Term, args.PrevLogEntry + uint64(len(args.Entries))})
	}
	return err
}

// checkTerm checks the term of a response from server id. The arguments own and said are the terms of
// the request and of the response. A higher term in the response would depose this leader. Such a term
// is accepted only if it is plausible and Hooks.MayDepose approves the server. Without this check, a
// single hostile non-voter could keep the cluster without a master.
//
// An honest non-voter is rarely ahead of the voters, because it learns new terms from the leaders that
// they have elected. The only exception is a server that became a non-voter during a failed election.
// That server follows the leader again after the next election.
func (t *Transport) checkTerm(id raft.ServerID, own, said uint64) error {
	if err := t.terms.checkTerm(id, own, said); err != nil {
		return err
	}
	if said > own && t.hooks.MayDepose != nil && !t.hooks.MayDepose(id) {
		return cluster.Errorf(cluster.CodeTermOlder, "%s, which does not vote, claims term %d, this is %d", id, said, own)
	}
	return t.checkAnswerTerm(id, own, said)
}

// checkAnswerTerm calls t.checkHigherTerm, if it is set, with the term of a request (own) and the term
// of the response (said).
func (t *Transport) checkAnswerTerm(id raft.ServerID, own, said uint64) error {
	if t.checkHigherTerm == nil {
		return nil
	}
	return t.checkHigherTerm(id, own, said)
}

// checkVote is like checkTerm, for the response to a vote request. It does not consult Hooks.MayDepose,
// because raft sends vote requests only to voters.
func (t *Transport) checkVote(id raft.ServerID, own, said uint64) error {
	if err := t.terms.checkTerm(id, own, said); err != nil {
		return err
	}
	return t.checkAnswerTerm(id, own, said)
}

func (t *Transport) confirmedBy(id raft.ServerID) confirmation {
	t.matchMu.Lock()
	defer t.matchMu.Unlock()
	return t.match[id]
}

func (t *Transport) noteConfirmation(id raft.ServerID, c confirmation) {
	t.matchMu.Lock()
	defer t.matchMu.Unlock()
	if t.match[id].life != c.life {
		return
	}
	t.match[id] = c
	close(t.matchChanged)
	t.matchChanged = make(chan struct{})
	if t.hooks.Confirmed != nil {
		t.hooks.Confirmed(id, c.term, c.index)
	}
}

// findMatchIndex returns the index of the newest log entry that peer id has confirmed storing. ok is
// true only if the confirmation was made in the given term. A confirmation from an earlier term is
// unreliable, because the peer may have lost entries since.
func (t *Transport) findMatchIndex(id raft.ServerID, term uint64) (index uint64, ok bool) {
	c := t.confirmedBy(id)
	return c.index, c.term == term
}

// dropConfirmations discards the recorded replication progress and failures of peer id, which is
// starting again with an empty log.
func (t *Transport) dropConfirmations(id raft.ServerID) {
	t.matchMu.Lock()
	defer t.matchMu.Unlock()
	t.match[id] = confirmation{life: t.match[id].life + 1}
	delete(t.failing, id)
	delete(t.unstored, id)
	delete(t.refusing, id)
}

// RequestVote implements raft.Transport.
func (t *Transport) RequestVote(id raft.ServerID, _ raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	if err := t.callPeer(id, MessageRequestVote, voteTimeout, wire{Message: args}, resp); err != nil {
		return err
	}
	return t.checkVote(id, args.Term, resp.Term)
}

// RequestPreVote implements raft.WithPreVote.
func (t *Transport) RequestPreVote(id raft.ServerID, _ raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	if err := t.callPeer(id, MessageRequestPreVote, t.findTimeout(), wire{Message: args}, resp); err != nil {
		return err
	}
	return t.checkVote(id, args.Term, resp.Term)
}

// TimeoutNow implements raft.Transport.
func (t *Transport) TimeoutNow(id raft.ServerID, _ raft.ServerAddress, args *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse) error {
	if t.handing != nil {
		t.handing(id)
	}
	return t.callPeer(id, MessageTimeoutNow, t.findTimeout(), wire{Message: args}, resp)
}

// findTimeout returns the timeout for a message that may require the peer to write to its disk.
func (t *Transport) findTimeout() time.Duration {
	if t.allowance == nil {
		return messageTimeout
	}
	return messageTimeout + t.allowance()
}

func (t *Transport) callPeer(to raft.ServerID, message string, limit time.Duration, w wire, resp any) error {
	ctx, cancel := context.WithTimeout(t.ctx, limit)
	defer cancel()
	return t.callPeerUntil(ctx, to, message, w, resp)
}

func (t *Transport) callPeerUntil(ctx context.Context, to raft.ServerID, message string, w wire, resp any) error {
	body, err := json.Marshal(w)
	if err != nil {
		return fmt.Errorf("encode %s: %w", message, err)
	}
	return t.sendBody(ctx, to, message, body, resp)
}

// sendBody sends an encoded message, and decodes the answer into resp.
func (t *Transport) sendBody(ctx context.Context, to raft.ServerID, message string, body []byte, resp any) error {
	if t.ctx.Err() != nil {
		return errClosed
	}

	answer, err := t.sender.Send(ctx, to, message, body)
	if err != nil {
		return fmt.Errorf("send %s to %s: %w", message, to, err)
	}

	if err := json.Unmarshal(answer, resp); err != nil {
		return fmt.Errorf("decode answer to %s from %s: %w", message, to, err)
	}
	return nil
}

// Handle passes a message to raft and returns the encoded answer.
func (t *Transport) Handle(ctx context.Context, m *Message) ([]byte, error) {
	answer := make(chan raft.RPCResponse, 1)
	rpc := raft.RPC{Command: m.cmd, RespChan: answer}
	if m.snapshot != nil {
		rpc.Reader = bytes.NewReader(m.snapshot)
	}

	if err := t.deliverRPC(ctx, rpc); err != nil {
		return nil, err
	}

	select {
	case r := <-answer:
		if r.Error != nil {
			return nil, fmt.Errorf("%s: %w", m.name, r.Error)
		}
		return json.Marshal(r.Response)
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-t.ctx.Done():
		return nil, errClosed
	}
}

// deliverRPC passes routine heartbeats to raft's fast path, which does not wait for the disk, and
// all other messages to the inbox.
func (t *Transport) deliverRPC(ctx context.Context, rpc raft.RPC) error {
	if t.ctx.Err() != nil {
		return errClosed
	}

	if a, ok := rpc.Command.(*raft.AppendEntriesRequest); ok && isHeartbeat(a) && (t.keepsTerm == nil || t.keepsTerm(a.Term)) {
		t.heartbeatMu.RLock()
		fast := t.heartbeat
		t.heartbeatMu.RUnlock()
		if fast != nil {
			fast(rpc)
			return nil
		}
	}

	select {
	case t.inbox <- rpc:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-t.ctx.Done():
		return errClosed
	}
}

func isHeartbeat(a *raft.AppendEntriesRequest) bool {
	return a.PrevLogEntry == 0 && a.PrevLogTerm == 0 && len(a.Entries) == 0 && a.LeaderCommitIndex == 0
}

func truncateBody(b []byte) []byte {
	if len(b) > 80 {
		return b[:80]
	}
	return b
}
