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
	"rolekey/internal/report/audit"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/masterd/consensus"
	"rolekey/rpc"
)

// Send implements consensus.Sender by making an RPC call to the peer's masterd.
func (p *Peers) Send(ctx context.Context, to raft.ServerID, message string, body []byte) ([]byte, error) {
	node, _, err := consensus.ParseServerID(to)
	if err != nil {
		return nil, err
	}
	if p.evicts(node) {
		return nil, errEvicted
	}

	client := p.Lane
	if message == consensus.MessageRawSnapshot {
		client = p.Client // a snapshot is large, and would delay the heartbeats on p.Lane
	}

	var reply []byte
	err = client.Call(ctx, rpc.Target{Node: node, Daemon: rpc.Masterd}, rpc.MethodRaft, message, body, &reply)
	p.intro.refused(node, err)
	return reply, err
}

// ServeRaft passes an incoming message to the local raft node. It accepts messages only from voters,
// because raft itself trusts any sender.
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

// readMessage reads and decodes a raft message of the type name. The size limit depends on the type,
// since only snapshots need to be large.
func readMessage(from raft.ServerID, name string, body io.Reader) (*consensus.Message, error) {
	if name == consensus.MessageRawSnapshot {
		return consensus.ReadRawSnapshot(from, body)
	}

	b, err := io.ReadAll(io.LimitReader(body, consensus.MaxMessage+1))
	if err != nil {
		return nil, err
	}
	if len(b) > consensus.MaxMessage {
		return nil, cluster.Errorf(cluster.CodeTooLarge, "raft message %.40q is over %d bytes", name, consensus.MaxMessage)
	}
	return consensus.Decode(from, name, b)
}

// Hooks returns the callbacks through which the raft layer gets information about the other servers and
// reports events that concern them.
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
		Late:         p.explainLate,
		Ask:          p.stance,
	}
}

// mayDepose reports whether the leader should step down if server id reports a newer term. As with
// incoming raft messages, only voters are trusted.
func (p *Peers) mayDepose(id raft.ServerID) bool { return p.votes(p.candidate(id)) }

// votes reports whether c is a voter, in the map or in raft, and has not been evicted.
//
// The map and raft are both checked because they do not change at the same time. When a voter is
// removed, the map changes first. Until raft catches up, that voter still takes part in elections and
// may hold the newest committed entry. When a voter is added, raft changes first. The new voter may
// then become the leader. A node that has missed the raft change still accepts this leader, because the
// map lists the leader as the master.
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

// confirmed records that follower id has acknowledged the log entry with the given term and index. The
// record is used to detect that the follower's disk was restored from an older copy. The follower's
// position in the log is taken from acknowledgements, because a follower only answers raft's requests.
func (p *Peers) confirmed(id raft.ServerID, term, index uint64) {
	if c := p.candidate(id); c != nil {
		p.seen.note(candidacyOf(c), rpc.Seen{Term: term, Index: index})
	}
}

// rules returns the restrictions on which servers raft may elect and accept as its leader. The
// restrictions are derived from the map's field FailoverBy, which specifies who may move the master
// role. That field is empty until all nodes support the restrictions.
func (p *Peers) rules() consensus.Rules {
	by := p.Keeper.View().Map.FailoverBy
	return consensus.Rules{Majority: by != "", Master: by == cluster.FailoverByMaster}
}

// voters returns the raft server IDs of the voters in the current map.
func (p *Peers) voters() (ids []raft.ServerID) {
	for _, c := range p.Keeper.View().Map.Candidates {
		if c.Voter {
			ids = append(ids, consensus.ServerID(c.UUID, c.Incarnation))
		}
	}
	return ids
}

// master returns the raft server ID of the master in the current map, or "" if the map does not list it
// as a candidate.
func (p *Peers) master() raft.ServerID {
	m := p.Keeper.View().Map
	if c := m.Candidate(m.Master); c != nil {
		return consensus.ServerID(c.UUID, c.Incarnation)
	}
	return ""
}

// signedHead returns the version and hash of the current signed map.
func (p *Peers) signedHead() (cluster.Version, cluster.Digest) {
	m := p.Keeper.View().Map
	return m.At(), m.Hash
}

// contradicted logs and audits that this node temporarily refuses raft server id, because that server
// would change committed log entries.
func (p *Peers) contradicted(id raft.ServerID, why error) {
	name := string(id)
	if c := p.candidate(id); c != nil {
		name = string(c.Name)
	}
	p.Log.Warn("a voter would change what is committed, and is refused for a while", zap.String("node", name), zap.Error(why))
	p.Audit.Write(audit.Event{Act: audit.LogRefused, Target: name, Op: why.Error(), Outcome: audit.Refused})
}

// candidate returns the current map's entry for raft server id, or nil if the map lists no such
// candidate.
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

// stance asks raft server id for its term and its view of who the leader is. A server of an older
// release does not report whether it is the leader, so stance treats such a server as a leader.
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
		Term:           seen.Now,
		Leads:          leads,
		Led:            leads || seen.Led,
		Stuck:          seen.Disk != "",
		Follows:        decodeLeaderTerm(seen.Follows),
		Voted:          decodeLeaderTerm(seen.Voted),
		TransferTarget: decodeLeaderTerm(seen.Heir),
	}, err
}

// explainLate asks each of servers why it has not stored the raft log, and returns the reasons as one line of
// text.
func (p *Peers) explainLate(servers []raft.ServerID) string {
	ctx, cancel := slack.WithTimeout(context.Background(), askTimeout)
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
