package news

import (
	"bytes"
	"context"
	"crypto/tls"
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/rpc"
)

// Limits of a poll.
const (
	pollLimit = 1500 * time.Millisecond // for all answers; the master waits for this node meanwhile
	pollMost  = 64                      // nodes to ask if others are silent, or know as little as this one
	pollVotes = 3                       // nodes with a newer map that suffice, once anybody has one
)

// poll asks random nodes of the roster which maps they hold after the one in force here.
type poll struct {
	feed  *Feed
	held  *candmap.View
	nodes []candmap.RosterNode // in the order in which they are asked

	asked, running int
	pinned, other  []rpc.MapPull // answers of nodes with the key in the roster, and with another one
	newer          int           // answers that contain maps
}

// pollResponse is the answer of one node.
type pollResponse struct {
	got    rpc.MapPull
	pinned bool
	err    error
}

func (f *Feed) newPoll(held *candmap.View) *poll {
	p := &poll{feed: f, held: held}
	if held.Roster == nil {
		return p // nobody can be asked
	}
	all := held.Roster.Nodes()
	for _, i := range rand.Perm(len(all)) {
		if n := all[i]; n.UUID != f.cfg.Self && !n.Flags.Offline {
			p.nodes = append(p.nodes, n)
		}
	}
	return p
}

// askNodes asks PollSize nodes at once, and one more for each that fails. Whoever is silent is
// not waited for if others can be asked, or if enough have answered.
func (p *poll) askNodes(ctx context.Context, offered []candmap.Envelope) *candmap.Poll {
	var all task.Fanout
	defer all.Wait()
	ctx, cancel := slack.WithTimeout(ctx, pollLimit)
	defer cancel()

	answers := make(chan pollResponse, len(p.nodes))
	wanted := candmap.PollSize
	for {
		for p.running+p.countAnswers() < wanted && p.asked < min(len(p.nodes), pollMost) {
			n := p.nodes[p.asked]
			p.asked, p.running = p.asked+1, p.running+1
			all.Go(func() { answers <- p.askNode(ctx, &n) })
		}

		if p.running == 0 || p.countAnswers() >= wanted {
			return p.buildResult(offered)
		}

		select {
		case a := <-answers:
			p.running--
			p.addResponse(&a)
			if p.newer > 0 && p.newer < pollVotes {
				wanted = max(wanted, p.countAnswers()+candmap.PollSize)
			}
		case <-time.After(pullPatience):
			if p.countAnswers() >= candmap.PollQuorum(len(p.nodes)) {
				return p.buildResult(offered)
			}
			wanted += p.running
		case <-ctx.Done():
			return p.buildResult(offered)
		}
	}
}

func (p *poll) countAnswers() int { return len(p.pinned) + len(p.other) }

func (p *poll) addResponse(a *pollResponse) {
	if a.err != nil {
		return
	}
	p.shareMemory(&a.got)
	switch {
	case a.pinned:
		p.pinned = append(p.pinned, a.got)
	default:
		p.other = append(p.other, a.got)
	}
	if len(a.got.Maps) > 0 {
		p.newer++
	}
}

// shareMemory has equal answers use the same memory: most nodes tell the same.
func (p *poll) shareMemory(got *rpc.MapPull) {
	for _, o := range append(slices.Clip(p.pinned), p.other...) {
		if slices.EqualFunc(got.Maps, o.Maps, func(a, b candmap.Envelope) bool { return bytes.Equal(a.Payload, b.Payload) }) {
			got.Maps = o.Maps
			return
		}
	}
}

// buildResult counts nodes with another key than the roster's only if too few have that one.
func (p *poll) buildResult(offered []candmap.Envelope) *candmap.Poll {
	r := &candmap.Poll{Others: len(p.nodes), Offered: offered}
	answers := p.pinned
	if len(answers) < candmap.PollQuorum(len(p.nodes)) {
		answers = append(answers, p.other...)
		r.Others -= p.countLost()
	}
	for _, a := range answers {
		r.Answers = append(r.Answers, a.Maps)
	}
	return r
}

// countLost returns how many of the nodes to ask were the candidates that a recovery replaced. They may
// be most nodes, and the maps that remove them may follow the change of authority that needs the quorum.
func (p *poll) countLost() (lost int) {
	before := p.findMapBeforeRecovery()
	if before == nil {
		return 0
	}
	for _, n := range p.nodes {
		isSame := func(c candmap.Candidate) bool { return c.UUID == n.UUID && c.Incarnation == n.Incarnation }
		if slices.ContainsFunc(before.Candidates, isSame) && p.held.Map.Candidate(n.UUID) == nil {
			lost++
		}
	}
	return lost
}

// findMapBeforeRecovery returns a last map of the previous epoch, or nil unless the map in force still
// has the authority that the recovery keys appointed.
func (p *poll) findMapBeforeRecovery() *candmap.Map {
	keeper := p.feed.cfg.Keeper
	first := p.held.Map.Map
	if first.Epoch == 1 {
		return nil
	}
	for _, env := range slices.Backward(keeper.Chain()) {
		m, err := candmap.DecodeMap(env.Payload)
		if err != nil || (m.Epoch == first.Epoch && !m.Authority().Equal(first.Authority())) {
			return nil
		}
		if m.Epoch < first.Epoch {
			if last, ok := keeper.FindMap(first.Previous); ok { // it also has later candidates without a vote
				m, _ = candmap.DecodeMap(last.Payload)
			}
			return m
		}
		first = m
	}
	return nil
}

// askNode asks one node. If its key was renewed while this node was away, nothing proves who
// it is, except that it answers at the node's address.
func (p *poll) askNode(ctx context.Context, n *candmap.RosterNode) pollResponse {
	a := pollResponse{pinned: true}
	since := p.held.At().String()
	a.err = p.feed.callNoded(ctx, n.UUID, rpc.MethodMapGet, since, &a.got)
	if cluster.CodeOf(a.err) != cluster.CodeIdentityMismatch {
		return a
	}
	at := rpc.Target{Addr: netip.AddrPortFrom(n.Addresses[0], n.Ports.Noded), Expect: func(tls.ConnectionState) error { return nil }}
	a = pollResponse{}
	a.err = p.feed.cfg.Client.Call(ctx, at, rpc.MethodMapGet, since, nil, &a.got)
	return a
}
