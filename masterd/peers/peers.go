// Package peers handles a candidate's communication with the other candidates. It carries raft's
// messages, requests signatures, and records the newest raft position and signature seen from each
// peer.
//
// These records protect against disks that were restored from a backup or cloned. Before a candidate
// votes or signs, it asks the others for the newest raft entry and signature that they have seen from
// it. If its own disk is older, it must not serve.
package peers

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/masterd/consensus"
	"rolekey/masterd/signer"
	"rolekey/rpc"
)

// Config holds what Peers needs from the local candidate. All fields are required.
type Config struct {
	Self    cluster.NodeID
	Keeper  *candmap.Keeper
	Client  *rpc.Client
	Lane    *rpc.Client                 // separate client for raft messages, so that other calls cannot delay them
	Evicted func() []cluster.NodeID     // returns the candidates that root on this node has evicted
	Signers func() []ed25519.PrivateKey // this node's signing keys
	Audit   *audit.Log
	Log     *zap.Logger
}

// Peers communicates with the other candidates on behalf of this one. Its methods may be called
// concurrently.
type Peers struct {
	Config
	raft  atomic.Pointer[consensus.Node] // nil until Joined is called
	seen  *seenBook
	far   chan farTerm
	intro *introducer
}

// New returns the Peers for a candidate that is starting.
func New(cfg Config) *Peers {
	p := &Peers{Config: cfg, seen: newSeenBook(), far: make(chan farTerm, 1)}
	p.intro = newIntroducer(cfg.Client, cfg.Keeper, p.evicts, cfg.Log)
	return p
}

// Joined gives p the local raft node once that has started. Raft may call some of the functions
// returned by Hooks even before then.
func (p *Peers) Joined(n *consensus.Node) { p.raft.Store(n) }

// Run does the background work until ctx is done. It sends this candidate's map to peers that do not
// recognise it, and investigates raft terms that were refused for being too far ahead.
func (p *Peers) Run(ctx context.Context) error {
	g := task.New(ctx)
	g.Go("introductions", p.intro.run)
	g.Go("terms", p.judgeTerms)
	return g.Wait()
}

func (p *Peers) evicts(id cluster.NodeID) bool { return slices.Contains(p.Evicted(), id) }

// errEvicted is returned instead of calling a peer that root on this node has evicted.
var errEvicted error = cluster.Errorf(cluster.CodeEvicted, "root on this node has evicted it")

// askTimeout is the timeout for querying the status of one candidate.
const askTimeout = time.Second

// Ask returns a peer's raft status, and the newest raft position and signature that the peer has seen
// from this node.
func (p *Peers) Ask(ctx context.Context, peer cluster.NodeID) (rpc.SeenReply, error) {
	ctx, cancel := slack.WithTimeout(ctx, askTimeout)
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

// FindDiskFault asks a candidate's masterd why it could not store the next change. The result is empty
// if it could.
func (p *Peers) FindDiskFault(ctx context.Context, peer cluster.NodeID) (string, error) {
	if p.evicts(peer) {
		return "", errEvicted
	}
	seen, err := p.Ask(ctx, peer)
	return cmp.Or(seen.Disk, seen.DiskFault), err
}

// Sign asks another voter for its signature. A signature of a map is also recorded, so that a restored
// copy of that voter can be detected.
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
		p.seen.signed(candidacyOf(asked), proof{req.Version, reply.Signature})
	}
	return append([]candmap.Signature{reply.Signature}, reply.Also...), nil
}
