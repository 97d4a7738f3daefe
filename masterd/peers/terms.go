package peers

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/internal/task"
	"rolekey/masterd/consensus"
	"rolekey/rpc"
)

// farTerm is a raft term that was refused because it is too far ahead of this node's.
type farTerm struct {
	from raft.ServerID
	term uint64
}

// termPause is the minimum interval at which judgeTerms queries the other candidates.
const termPause = time.Second

// termRefused notifies judgeTerms that raft has refused a term for being too far ahead. It never
// blocks, and drops the notification if one is already queued. That is harmless, because an honest
// server sends its term again.
func (p *Peers) termRefused(from raft.ServerID, term uint64) {
	select {
	case p.far <- farTerm{from, term}:
	default:
	}
}

// judgeTerms handles raft terms that were refused for being too far ahead, until ctx is done. Either
// the sender is lying, or this node was away for a very long time. In the second case, the other voters
// have reached that term too. So judgeTerms queries the voters, and lets raft accept the term that a
// majority has reached.
func (p *Peers) judgeTerms(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case f := <-p.far:
			if node, _, err := consensus.ParseServerID(f.from); err == nil {
				p.auditTerm(node, f.term)
			}
			p.raft.Load().VouchTerm(p.majorityTerm(p.askAll(ctx)))
		}

		if err := task.Pause(ctx, termPause, nil); err != nil {
			return err
		}
	}
}

func (p *Peers) auditTerm(node cluster.NodeID, term uint64) {
	name := node.String()
	if c := p.Keeper.View().Map.Candidate(node); c != nil {
		name = string(c.Name)
	}
	p.Log.Warn("a voter claims a raft term that no election can have led to", zap.String("node", name), zap.Uint64("term", term))
	p.Audit.Write(audit.Event{Act: audit.TermRefused, Target: name, Op: strconv.FormatUint(term, 10), Outcome: audit.Refused})
}

// majorityTerm returns the highest raft term that a majority of the voters has reached, according to
// the other candidates' answers. This node's own term is not counted. The result is zero if too few
// voters have answered.
func (p *Peers) majorityTerm(answers map[cluster.NodeID]rpc.SeenReply) uint64 {
	var terms []uint64
	voters := 0
	for _, c := range p.Keeper.View().Map.Candidates {
		if !c.Voter {
			continue
		}
		voters++
		if a := answers[c.UUID]; a.Now > 0 {
			terms = append(terms, a.Now)
		}
	}

	majority := voters/2 + 1
	if len(terms) < majority {
		return 0
	}

	slices.Sort(terms)
	return terms[len(terms)-majority]
}
