package consensus

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"rolekey/cluster"
	"rolekey/masterd/state"
)

// Limits and times of the transport.
const (
	messageTimeout  = 2 * time.Second                            // of one message, besides the time for its writes
	voteTimeout     = messageTimeout + writesPerMessage*maxWrite // the voter's disk may be slower than this one
	snapshotTimeout = 60 * time.Second
	maxSnapshot     = state.MaxSnapshot // bytes of a snapshot, which travels in one message
)

// errClosed is the error of every call after the transport was closed.
var errClosed = errors.New("raft transport is closed")

// Sender sends an encoded message to a peer and returns the encoded answer. Package
// masterd implements it with the RPC gate, which authenticates the peer.
type Sender interface {
	Send(ctx context.Context, to raft.ServerID, message string, body []byte) ([]byte, error)
}

// Hooks connect raft with the candidate map. They must not block. Each may be nil.
type Hooks struct {
	// MayDepose reports whether the leader steps down when this server answers with a
	// higher term. Raft alone would accept that from every server to which it sends the
	// log.
	MayDepose func(raft.ServerID) bool
	// Confirmed is called when a server has stored the log up to an entry and knows the
	// term.
	Confirmed func(id raft.ServerID, term, index uint64)
	// TermRefused is called when a server claims a term that is too far ahead.
	TermRefused func(id raft.ServerID, term uint64)
	// Contradicted is called when a server is refused for a while, because it would change
	// what is committed.
	Contradicted func(id raft.ServerID, why error)
	// Map returns version and hash of the newest map that the voters have signed.
	Map func() (cluster.Version, cluster.Digest)
	// Rules returns which servers this node follows and elects. If it is nil, only raft's own rules
	// apply.
	Rules func() Rules
	// Voters and Master are those of the map.
	Voters func() []raft.ServerID
	Master func() raft.ServerID
	// Ask asks another server for its stance. The error is ECONNREFUSED if nothing listens
	// at its address. If Ask is nil, there are no early elections.
	Ask func(context.Context, raft.ServerID) (Stance, error)
	// Late returns why servers have not stored the log. It may ask them.
	Late func([]raft.ServerID) string
}

// Transport is a raft.Transport over the RPC gate. It does not pipeline messages, so the
// gate checks each one, and refuses the next message of a revoked peer. All methods may
// be called concurrently.
type Transport struct {
	local  raft.ServerID
	sender Sender
	hooks  Hooks // set before raft starts
	terms  termLimit
	inbox  chan raft.RPC

	// These are set before raft starts, too. checkHigherTerm decides whether raft may see a higher term
	// in an answer, and handing is told when this leader hands over. They may be nil.
	checkHigherTerm func(id raft.ServerID, own, said uint64) error
	handing         func(to raft.ServerID)
	allowance       func() time.Duration   // see Node.allowForWrites
	keepsTerm       func(term uint64) bool // see Node.keepsTerm

	heartbeatMu sync.RWMutex
	heartbeat   func(raft.RPC)

	matchMu  sync.Mutex
	match    map[raft.ServerID]confirmation
	news     chan struct{}               // closed and replaced when match changes
	failing  map[raft.ServerID]time.Time // since when a server has stored nothing
	unstored map[raft.ServerID]Mark      // the earliest end of a message that a server could not write
	repaired map[raft.ServerID]time.Time // when a server last ceased to be stuck
	answered map[raft.ServerID]time.Time // when a server answered last
	refusing map[raft.ServerID]bool      // see Node.RefusesLog

	ctx   context.Context // ends when the transport closes
	close context.CancelFunc
}

// confirmation is the newest entry that a peer claims to hold, and in which term it said so.
// life changes when the peer starts again with an empty log. Answers to requests from an
// earlier life do not count.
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
		local:    local,
		sender:   sender,
		inbox:    make(chan raft.RPC),
		match:    map[raft.ServerID]confirmation{},
		news:     make(chan struct{}),
		failing:  map[raft.ServerID]time.Time{},
		unstored: map[raft.ServerID]Mark{},
		repaired: map[raft.ServerID]time.Time{},
		answered: map[raft.ServerID]time.Time{},
		refusing: map[raft.ServerID]bool{},
		ctx:      ctx,
		close:    cancel,
	}
}

// Close ends all running calls and refuses new ones. It does not use the disk, so it also
// stops a leader whose disk hangs.
func (t *Transport) Close() error {
	t.close()
	return nil
}

// Consumer implements raft.Transport.
func (t *Transport) Consumer() <-chan raft.RPC { return t.inbox }

// LocalAddr implements raft.Transport. The address is the server's id; the map contains
// the network address.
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
		err = fmt.Errorf("%s refuses a heartbeat", id) // raft would take any reason for another leader
	}

	if err == nil {
		t.noteAnswer(id)
	}
	t.noteRefusal(id, err, !isHeartbeat(args) && resp.Success)
	if isHeartbeat(args) {
		return err
	}

	if cluster.CodeOf(err) != cluster.CodeEvicted { // this error says nothing about its disk
		t.noteStored(id, args, resp, err)
	}
	if err == nil && resp.Success {
		t.noteConfirmation(id, confirmation{before.life, args.Term, args.PrevLogEntry + uint64(len(args.Entries))})
	}
	return err
}

// checkTerm returns an error for an answer that would depose this leader, unless the
// server may do that and the term is plausible. Otherwise one hostile server that only
// receives the log could keep the cluster without a master.
//
// An honest server without a vote learns new terms from elected leaders, and the voters
// know these terms, too. It can be ahead only if it lost its vote during an election that
// failed; then it follows after the next one.
func (t *Transport) checkTerm(id raft.ServerID, own, said uint64) error {
	if err := t.terms.checkTerm(id, own, said); err != nil {
		return err
	}
	if said > own && t.hooks.MayDepose != nil && !t.hooks.MayDepose(id) {
		return cluster.Errorf(cluster.CodeTermOlder, "%s, which does not vote, claims term %d, this is %d", id, said, own)
	}
	return t.checkAnswerTerm(id, own, said)
}

// checkAnswerTerm asks checkHigherTerm about the term of an answer.
func (t *Transport) checkAnswerTerm(id raft.ServerID, own, said uint64) error {
	if t.checkHigherTerm == nil {
		return nil
	}
	return t.checkHigherTerm(id, own, said)
}

// checkVote checks the term of an answer to a vote request. Raft sends these only to voters.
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
	close(t.news)
	t.news = make(chan struct{})
	if t.hooks.Confirmed != nil {
		t.hooks.Confirmed(id, c.term, c.index)
	}
}

// findMatchIndex returns the newest entry that a peer has confirmed to this node in the given
// term. Confirmations from earlier terms do not count, because the peer may have lost
// these entries.
func (t *Transport) findMatchIndex(id raft.ServerID, term uint64) (index uint64, ok bool) {
	c := t.confirmedBy(id)
	return c.index, c.term == term
}

// dropConfirmations drops the confirmations of a peer that starts again with an empty log.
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

// InstallSnapshot implements raft.Transport. It sends the snapshot in one message,
// because the replicated state is small.
func (t *Transport) InstallSnapshot(
	id raft.ServerID, _ raft.ServerAddress, args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader,
) error {
	if args.Size > maxSnapshot {
		return fmt.Errorf("send snapshot: %d bytes, the limit is %d", args.Size, maxSnapshot)
	}
	b, err := io.ReadAll(io.LimitReader(data, args.Size))
	if err != nil {
		return fmt.Errorf("read snapshot: %w", err)
	}
	if err := t.callPeer(id, MessageInstallSnapshot, snapshotTimeout, wire{Message: args, Snapshot: b}, resp); err != nil {
		return err
	}
	return t.checkTerm(id, args.Term, resp.Term)
}

// findTimeout returns the time limit of a message for which the peer may wait for its disk.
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
	if t.ctx.Err() != nil {
		return errClosed
	}
	body, err := json.Marshal(w)
	if err != nil {
		return fmt.Errorf("encode %s: %w", message, err)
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
