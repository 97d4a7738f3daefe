package peers

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/audit"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/masterd/consensus"
	"rolekey/rpc"
)

// Send implements consensus.Sender over the RPC gate.
func (p *Peers) Send(ctx context.Context, to raft.ServerID, message string, body []byte) ([]byte, error) {
	node, _, err := consensus.ParseServerID(to)
	if err != nil {
		return nil, err
	}
	if p.evicts(node) {
		return nil, errEvicted
	}
	client := p.Lane
	if message == consensus.MessageInstallSnapshot {
		client = p.Client // it is large, and would delay heartbeats
	}
	var reply []byte
	err = client.Call(ctx, rpc.Target{Node: node, Daemon: rpc.Masterd}, rpc.MethodRaft, message, body, &reply)
	p.intro.refused(node, err)
	return reply, err
}

// ServeRaft passes a message to raft. Raft itself believes any peer, so this takes
// messages only from voters.
func (p *Peers) ServeRaft(ctx context.Context, q *rpc.Request) (any, error) {
	c := p.Keeper.View().Map.Candidate(q.Grant.Node)
	if !p.votes(c) {
		return nil, cluster.Errorf(cluster.CodeNotMaster, "raft messages are taken from voters only")
	}
	message, err := readMessage(consensus.ServerID(c.UUID, c.Incarnation), q.Arg(), q.HTTP.Body)
	if err != nil {
		return nil, err
	}
	answer, err := p.raft.Load().Handle(ctx, message)
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		err = cluster.Errorf(cluster.CodeUnavailable, "raft did not answer in time")
	}
	return answer, err
}

// readMessage reads no more than a message of that name may need: only snapshots are
// large.
func readMessage(from raft.ServerID, name string, body io.Reader) (*consensus.Message, error) {
	limit := consensus.MaxBody(name)
	b, err := io.ReadAll(io.LimitReader(body, limit+1))
	if err != nil {
		return nil, err
	}
	if int64(len(b)) > limit {
		return nil, cluster.Errorf(cluster.CodeTooLarge, "raft message %.40q is over %d bytes", name, limit)
	}
	return consensus.Decode(from, name, b)
}

// Hooks returns what raft asks and tells about the other servers.
func (p *Peers) Hooks() consensus.Hooks {
	return consensus.Hooks{
		MayDepose:    p.mayDepose,
		Confirmed:    p.confirmed,
		TermRefused:  p.termRefused,
		Contradicted: p.contradicted,
		Map:          p.signedHead,
		Rules:        p.rules,
		Voters:       p.voters,
		Master:       p.master,
		Late:         p.late,
		Ask:          p.stance,
	}
}

// mayDepose reports whether a leader steps down when a server says that there is a
// newer term. As with messages, only voters count.
func (p *Peers) mayDepose(id raft.ServerID) bool { return p.votes(p.candidate(id)) }

// votes reports whether a candidate is a voter, by the map or by raft, and not
// evicted. When a voter leaves, the map changes first; until raft follows, that voter
// still elects, and may hold the newest committed entry. When a voter comes, raft
// changes first; a node that has not heard of it recognises such a leader by the map
// that names it master.
func (p *Peers) votes(c *candmap.Candidate) bool {
	if c == nil || p.evicts(c.UUID) {
		return false
	}
	if c.Voter || c.UUID == p.Keeper.View().Map.Master {
		return true
	}
	n := p.raft.Load() // nil while raft starts
	return n != nil && n.Votes(consensus.ServerID(c.UUID, c.Incarnation))
}

// confirmed notes which entry a follower says that it holds. A follower that only
// answers would otherwise leave no trace here, and its restored copy would not be
// recognised.
func (p *Peers) confirmed(id raft.ServerID, term, index uint64) {
	if c := p.candidate(id); c != nil {
		p.seen.note(lifeOf(c), rpc.Seen{Term: term, Index: index})
	}
}

// rules returns whom raft follows and elects. The map says who may move the master role as
// soon as all nodes know these rules.
func (p *Peers) rules() consensus.Rules {
	by := p.Keeper.View().Map.FailoverBy
	return consensus.Rules{Majority: by != "", Master: by == cluster.FailoverByMaster}
}

// voters returns the voters of the map.
func (p *Peers) voters() (ids []raft.ServerID) {
	for _, c := range p.Keeper.View().Map.Candidates {
		if c.Voter {
			ids = append(ids, consensus.ServerID(c.UUID, c.Incarnation))
		}
	}
	return ids
}

// master returns the raft server of the map's master.
func (p *Peers) master() raft.ServerID {
	m := p.Keeper.View().Map
	if c := m.Candidate(m.Master); c != nil {
		return consensus.ServerID(c.UUID, c.Incarnation)
	}
	return ""
}

// signedHead returns version and hash of the map in force.
func (p *Peers) signedHead() (cluster.Version, cluster.Digest) {
	m := p.Keeper.View().Map
	return m.At(), m.Hash
}

// contradicted records that this voter refuses a server for a while.
func (p *Peers) contradicted(id raft.ServerID, why error) {
	name := string(id)
	if c := p.candidate(id); c != nil {
		name = string(c.Name)
	}
	p.Log.Warn("a voter would change what is committed, and is refused for a while", zap.String("node", name), zap.Error(why))
	p.Audit.Write(audit.Event{Act: audit.LogRefused, Target: name, Op: why.Error(), Outcome: audit.Refused})
}

// candidate returns the map's entry of a raft server, or nil.
func (p *Peers) candidate(id raft.ServerID) *candmap.Candidate {
	node, incarnation, err := consensus.ParseServerID(id)
	if err != nil {
		return nil
	}
	if c := p.Keeper.View().Map.Candidate(node); c != nil && c.Incarnation == incarnation {
		return c
	}
	return nil
}

// stance asks a server for its stance. One of an older release does not say whether it
// leads, so it counts as a leader.
func (p *Peers) stance(ctx context.Context, id raft.ServerID) (consensus.Stance, error) {
	node, _, err := consensus.ParseServerID(id)
	if err != nil {
		return consensus.Stance{}, err
	}
	seen, err := p.Ask(ctx, node)
	if err == nil && p.evicts(node) {
		err = errEvicted
	}
	leads := seen.Leads == nil || *seen.Leads
	return consensus.Stance{
		Term:    seen.Now,
		Leads:   leads,
		Led:     leads || seen.Led,
		Stuck:   seen.Disk != "",
		Follows: told(seen.Follows),
		Voted:   told(seen.Voted),
		Heir:    told(seen.Heir),
	}, err
}

// late says of each server why it has not stored the log.
func (p *Peers) late(servers []raft.ServerID) string {
	ctx, cancel := slack.WithTimeout(context.Background(), askLimit)
	defer cancel()
	why := task.Map(servers, task.Unlimited, func(id raft.ServerID) string {
		node, _, err := consensus.ParseServerID(id)
		if err == nil {
			err = p.Alive(ctx, node)
		}
		if err == nil {
			err = errors.New("it answers, and does not say why")
		}
		return fmt.Sprintf("%s: %v", p.raft.Load().State().NameOf(node), err)
	})
	return strings.Join(why, "; ")
}
