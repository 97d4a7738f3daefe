package consensus

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// An idle leader has two series of messages for each follower: heartbeats, and replication requests
// that repeat the commit index. An accepted replication request shows everything that a heartbeat
// shows, and also that the follower's main loop runs and that its log matches. So this file postpones
// the heartbeats while the follower accepts replication requests, which halves the messages at rest.
//
// The replication requests must not be made rarer instead. Only they start the timer of Node.Stuck,
// and only they give a restarted follower the commit index and the entries that it lacks.

// errHeartbeatDropped is the result of a postponed heartbeat that was not sent, because this node has
// stopped leading the follower in the meantime.
var errHeartbeatDropped = errors.New("heartbeat dropped: this node no longer leads that server")

// IsDroppedHeartbeat reports whether the arguments of one of raft's log messages concern a heartbeat
// that was no longer needed. Raft logs such a heartbeat as an error, although nothing has failed.
func IsDroppedHeartbeat(args []any) bool {
	return slices.ContainsFunc(args, func(arg any) bool {
		err, _ := arg.(error)
		return errors.Is(err, errHeartbeatDropped)
	})
}

// heartbeatPostponer is the transport that raft uses. It postpones the heartbeats for a follower until
// maxPause after the start of the last replication request that the follower has accepted. If
// replication fails, is slow or waits for a disk, the heartbeats therefore resume in time.
//
// Raft's VerifyLeader would wait for a postponed heartbeat, too. Rolekey does not call it.
type heartbeatPostponer struct {
	*Transport
	maxPause time.Duration                            // raft's own longest pause between two heartbeats
	leads    func(id raft.ServerID, term uint64) bool // see Node.leadsServer

	mu        sync.Mutex
	postponed map[raft.ServerID]postponement
}

// postponement is a period in which one follower gets no heartbeats.
type postponement struct {
	timer *time.Timer
	ended <-chan struct{} // closed when the timer fires or the transport is closed
}

func (n *Node) newHeartbeatPostponer() *heartbeatPostponer {
	// Raft pauses for one to two tenths of its heartbeat timeout.
	maxPause := leaderHeartbeatFactor * n.cfg.Timing.Heartbeat / 5
	return &heartbeatPostponer{Transport: n.transport, maxPause: maxPause, leads: n.leadsServer, postponed: map[raft.ServerID]postponement{}}
}

// AppendEntries implements raft.Transport. Raft sends each follower's heartbeats from a goroutine of
// their own, so a heartbeat that waits here delays no other message.
func (p *heartbeatPostponer) AppendEntries(
	id raft.ServerID, address raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	if isHeartbeat(args) {
		// A late heartbeat of a former leader would delay the next election.
		if hasWaited := p.awaitHeartbeatTime(id); hasWaited && (p.ctx.Err() != nil || !p.leads(id, args.Term)) {
			return errHeartbeatDropped
		}
		return p.Transport.AppendEntries(id, address, args, resp)
	}

	began := time.Now()
	err := p.Transport.AppendEntries(id, address, args, resp)
	if err == nil && resp.Success {
		p.postpone(id, p.maxPause-time.Since(began))
	}
	return err
}

// postpone begins or extends the postponement of the heartbeats for server id, so that it ends after
// the given pause.
func (p *heartbeatPostponer) postpone(id raft.ServerID, pause time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if running, ok := p.postponed[id]; ok && running.timer.Stop() {
		running.timer.Reset(pause)
		return
	}

	ctx, end := context.WithCancel(p.ctx)
	p.postponed[id] = postponement{ended: ctx.Done(), timer: time.AfterFunc(pause, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.postponed[id].ended == ctx.Done() {
			delete(p.postponed, id)
		}
		end()
	})}
}

// awaitHeartbeatTime blocks while the heartbeats for server id are postponed. It reports whether they were.
func (p *heartbeatPostponer) awaitHeartbeatTime(id raft.ServerID) bool {
	p.mu.Lock()
	running, ok := p.postponed[id]
	p.mu.Unlock()

	if ok {
		<-running.ended
	}
	return ok
}

// leadsServer reports whether this node leads in the given term, and has server id in its configuration.
func (n *Node) leadsServer(id raft.ServerID, term uint64) bool {
	servers, err := n.Servers()
	return err == nil && n.Leads() && n.Term() == term && slices.ContainsFunc(servers, func(s raft.Server) bool { return s.ID == id })
}
