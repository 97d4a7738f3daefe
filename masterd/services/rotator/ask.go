package rotator

import (
	"context"
	"sync"
	"time"

	"rolekey/cluster"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/masterd/services/rotation"
	"rolekey/rpc"
)

// The concurrency limit and the timeouts for querying nodes about their services.
const (
	askedAtOnce       = 64
	answerTimeout     = 2500 * time.Millisecond
	slowAnswerTimeout = 5 * time.Second // timeout that outlasts a node's own systemd and TLS timeouts
	refreshTimeout    = 3 * time.Second // timeout for querying all nodes while a command is waiting
)

// askNodes queries the nodes about their services' files, and stores and returns the answers. A stored
// answer identifies the node's root certificates. Once a node has confirmed a rotation phase, it
// therefore need not be queried again during that phase.
func (d *Driver) askNodes(ctx context.Context, nodes []cluster.NodeID) map[cluster.NodeID]rotation.Answer {
	answers := map[cluster.NodeID]rotation.Answer{}
	var mu sync.Mutex
	task.ForEach(nodes, askedAtOnce, func(_ int, id cluster.NodeID) {
		if answer := d.askNode(ctx, id); answer.Report != nil || ctx.Err() == nil {
			d.storeAnswer(id, answer)
			mu.Lock()
			defer mu.Unlock()
			answers[id] = answer
		}
	})
	return answers
}

func (d *Driver) askNode(ctx context.Context, id cluster.NodeID) rotation.Answer {
	d.mu.Lock()
	last := d.answers[id]
	limit := answerTimeout
	d.mu.Unlock()

	if last.Missed > 0 {
		limit = slowAnswerTimeout
	}

	ctx, cancel := slack.WithTimeout(ctx, limit)
	defer cancel()
	report, err := d.c.AwaitGrants(ctx, id, d.makeRequest(id))
	switch {
	case cluster.CodeOf(err) == cluster.CodeTooOld:
		return rotation.Answer{Silent: true, IsTooOld: true}
	case err != nil && d.IsReachable(id, err):
		return rotation.Answer{Silent: true, Missed: last.Missed + 1}
	case err != nil:
		return rotation.Answer{Silent: true}
	}

	d.NoteServices(id, &report)
	return rotation.Answer{Report: &report}
}

// makeRequest returns the query about node id's services. If the cluster was recovered from old data,
// the nodes may have newer root certificates and revocations than the master. The query then also asks
// for that data, until some node has supplied it.
func (d *Driver) makeRequest(id cluster.NodeID) (r rpc.GrantsSettleRequest) {
	s := d.c.State()
	r.Check = s.GrantsOf(id).HasCheck()
	d.mu.Lock()
	defer d.mu.Unlock()
	if s.Grants != nil && !s.Grants.Held.IsZero() && d.newest == nil {
		r.Trust, r.SendTrust = s.Grants.Held, true
	}
	return r
}

func (d *Driver) storeAnswer(id cluster.NodeID, answer rotation.Answer) {
	g := d.c.State().Grants
	d.mu.Lock()
	defer d.mu.Unlock()
	if r := answer.Report; r != nil && r.Authorities != nil {
		if g != nil && !g.Held.IsZero() && r.Authorities.Digest() == g.Held {
			d.newest = r.Authorities
		}
		r.Authorities = nil
	}
	d.answers[id] = answer
}

// forgetAnswers discards the stored node reports. It is called when no rotation is in progress.
func (d *Driver) forgetAnswers() {
	d.mu.Lock()
	defer d.mu.Unlock()
	clear(d.answers)
	d.newest = nil
}
