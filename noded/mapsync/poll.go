package mapsync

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

// Limits for polling other nodes about the maps that they hold.
const (
	// pollTimeout is the timeout for a whole poll. It is short because the master is waiting for this
	// node meanwhile.
	pollTimeout = 1500 * time.Millisecond

	// maxPolledNodes is the maximum number of nodes that one poll asks. A poll adds nodes up to this
	// limit if some do not answer, or if too few have a newer map.
	maxPolledNodes = 64

	// Once one node has reported a newer map, the poll asks further nodes until pollVotes of them have
	// reported one.
	pollVotes = 3
)

// poll asks random nodes of the roster for the maps that they hold beyond this node's current one.
type poll struct {
	feed  *Feed
	held  *candmap.View
	nodes []candmap.RosterNode // nodes to ask, in the order of asking

	asked, running int
	pinned, other  []rpc.MapPull // answers from nodes whose TLS key matches the roster, and from the rest
	newer          int           // number of answers that contain newer maps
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
		return p // without a roster there are no nodes to ask
	}
	all := held.Roster.Nodes()
	for _, i := range rand.Perm(len(all)) {
		if n := all[i]; n.UUID != f.cfg.Self && !n.Flags.Offline {
			p.nodes = append(p.nodes, n)
		}
	}
	return p
}

// askNodes runs the poll and returns its answers. It queries candmap.PollSize nodes concurrently, and
// one more for each that fails. If no answer arrives for the duration hedgeDelay, askNodes checks
// whether a quorum has answered. If so, it returns; otherwise it queries further nodes.
func (p *poll) askNodes(ctx context.Context, offered []candmap.Envelope) *candmap.Poll {
	var all task.Fanout
	defer all.Wait()
	ctx, cancel := slack.WithTimeout(ctx, pollTimeout)
	defer cancel()

	answers := make(chan pollResponse, len(p.nodes))
	wanted := candmap.PollSize
	for {
		for p.running+p.countAnswers() < wanted && p.asked < min(len(p.nodes), maxPolledNodes) {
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
		case <-time.After(hedgeDelay):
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

// shareMemory replaces got.Maps with an equal slice from an earlier answer, if there is one. That saves
// memory, since most nodes send the same maps.
func (p *poll) shareMemory(got *rpc.MapPull) {
	for _, o := range append(slices.Clip(p.pinned), p.other...) {
		if slices.EqualFunc(got.Maps, o.Maps, func(a, b candmap.Envelope) bool { return bytes.Equal(a.Payload, b.Payload) }) {
			got.Maps = o.Maps
			return
		}
	}
}

// buildResult returns the collected answers as a candmap.Poll. It includes the answers of nodes whose
// TLS key differs from the roster only if the authenticated answers fall short of a quorum.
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

// countLost returns how many of p.nodes are former candidates that a cluster recovery replaced. These
// nodes are left out when the poll's quorum is computed. They may be the majority of the roster, so
// counting them could make the quorum unreachable. Waiting for their removal does not help: before this
// node accepts the maps that remove them, it may need the quorum to confirm a change of voters.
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

// findMapBeforeRecovery returns the latest available map from before the last cluster recovery. It
// returns nil if there is none, or if the signing authority (the voters' keys) has changed since that
// recovery.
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
			// Prefer the map directly before the recovery. The stored chain has only the maps that
			// changed the signing authority (the voters' keys). So m may lack non-voting candidates
			// that were added later.
			if last, ok := keeper.FindMap(first.Previous); ok {
				m, _ = candmap.DecodeMap(last.Payload)
			}
			return m
		}
		first = m
	}
	return nil
}

// askNode requests from n the maps after p.held. If the TLS key of n does not match the roster, for
// example because it was renewed during this node's absence, askNode repeats the request without
// authenticating n, and marks the answer as not pinned.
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
