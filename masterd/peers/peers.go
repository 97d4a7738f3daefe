// Package peers is how a candidate deals with the other candidates: it carries
// raft's messages, asks for signatures, and remembers what it has seen of each.
//
// That memory protects against restored copies. A candidate asks the others, before
// it votes or signs, for the newest raft entry and signature that they have seen of
// it; if its own disk is older, it must not serve.
package peers

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/audit"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/masterd/consensus"
	"rolekey/masterd/signer"
	"rolekey/rpc"
)

// Config connects Peers with this candidate. All fields are needed.
type Config struct {
	Self    cluster.NodeID
	Keeper  *candmap.Keeper
	Client  *rpc.Client
	Lane    *rpc.Client                 // for raft's messages alone, so that they wait behind nothing else
	Evicted func() []cluster.NodeID     // whom local root has evicted
	Signers func() []ed25519.PrivateKey // this node's signing keys
	Audit   *audit.Log
	Log     *zap.Logger
}

// Peers are the other candidates. The methods may be called concurrently.
type Peers struct {
	Config
	raft  atomic.Pointer[consensus.Node] // nil until Joined
	seen  *seenBook
	far   chan farTerm
	intro *introducer
}

// New returns the Peers of a candidate that starts.
func New(cfg Config) *Peers {
	p := &Peers{Config: cfg, seen: newSeenBook(), far: make(chan farTerm, 1)}
	p.intro = newIntroducer(cfg.Client, cfg.Keeper, p.evicts, cfg.Log)
	return p
}

// Joined tells that this node takes part in raft. Raft calls some of the hooks
// before.
func (p *Peers) Joined(n *consensus.Node) { p.raft.Store(n) }

// Run introduces this candidate to those that do not recognise it, and judges claims
// of far raft terms, until ctx ends.
func (p *Peers) Run(ctx context.Context) error {
	g := task.New(ctx)
	g.Go("introductions", p.intro.run)
	g.Go("terms", p.judgeTerms)
	return g.Wait()
}

func (p *Peers) evicts(id cluster.NodeID) bool { return slices.Contains(p.Evicted(), id) }

// errEvicted is why nothing is sent to a node.
var errEvicted error = cluster.Errorf(cluster.CodeEvicted, "root on this node has evicted it")

// askLimit bounds a question to one candidate.
const askLimit = time.Second

// Ask asks a candidate how it is, and what it has seen of this one.
func (p *Peers) Ask(ctx context.Context, peer cluster.NodeID) (rpc.SeenReply, error) {
	ctx, cancel := slack.WithTimeout(ctx, askLimit)
	defer cancel()
	var seen rpc.SeenReply
	err := p.Client.Call(ctx, rpc.Target{Node: peer, Daemon: rpc.Masterd}, rpc.MethodSeen, p.Self.String(), nil, &seen)
	p.intro.refused(peer, err)
	return seen, err
}

// Alive returns nil if a candidate's masterd answers and can store raft's log.
func (p *Peers) Alive(ctx context.Context, peer cluster.NodeID) error {
	if p.evicts(peer) {
		return errEvicted
	}
	seen, err := p.Ask(ctx, peer)
	if err == nil && seen.Disk != "" {
		err = fmt.Errorf("%w: %.300s", consensus.ErrNotStored, seen.Disk)
	}
	return err
}

// Sign asks another voter for its signature, and remembers that it signed.
func (p *Peers) Sign(ctx context.Context, voter cluster.NodeID, req rpc.SignRequest) ([]candmap.Signature, error) {
	if p.evicts(voter) {
		return nil, errEvicted
	}
	var reply rpc.SignReply
	asked := p.Keeper.View().Map.Candidate(voter)
	if err := p.Client.Call(ctx, rpc.Target{Node: voter, Daemon: rpc.Masterd}, rpc.MethodSign, "", req, &reply); err != nil {
		p.intro.refused(voter, err)
		return nil, err
	}
	if reply.ClockOnly {
		return nil, signer.ErrClockOnly
	}
	if candmap.IsMapType(req.PayloadType) && asked != nil {
		p.seen.signed(lifeOf(asked), proof{req.Version, reply.Signature})
	}
	return append([]candmap.Signature{reply.Signature}, reply.Also...), nil
}
