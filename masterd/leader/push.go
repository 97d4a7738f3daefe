package leader

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/rpc"
)

// Limits of deliveries. A node that did not answer the last times gets the map as well,
// but nobody waits for its answer.
const (
	pushTimeout   = 3 * time.Second
	givenUpAfter  = 2 // failed attempts in a row
	beaconTimeout = 2 * time.Second
	// perNode is added to the time limits for each node of the cluster, because the master
	// must speak with all of them at once.
	perNode = time.Millisecond

	// A map revokes roles, so it does not wait for the roster. If the new documents make
	// more than heavyDocs for all nodes together, the nodes get the change of the roster
	// instead. If that is too much as well, the map goes alone, and then at most rosterTurns
	// nodes at a time get what they lack.
	heavyDocs   = 8 << 20
	rosterTurns = 32
)

// pusher delivers maps and beacons to all nodes in parallel, and notes their answers.
type pusher struct {
	call  Nodes
	reach *reach
	now   func() time.Time
	log   *zap.Logger
	// chain returns the maps that prove the newest one to a node that holds this version.
	chain func(from cluster.Version) []candmap.Envelope
	// docs returns the missing documents if the newest roster has them.
	docs func(missing []cluster.Digest) [][]byte
	size func() int // of the cluster; nil: small

	latest  atomic.Pointer[rosterChange]
	turns   chan struct{} // held while a node gets the documents that it lacks
	mu      sync.Mutex
	closed  bool           // start refuses
	pending sync.WaitGroup // deliveries that nobody waited for
}

// errClosing refuses work after the end of the term.
var errClosing = errors.New("this node no longer leads")

// start runs f in the background. After the end of the term it returns false instead.
func (p *pusher) start(f func()) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return false
	}
	p.pending.Go(func() {
		if err := task.ContainFunc(f); err != nil {
			p.log.Error("a delivery to a node has failed", zap.Error(err))
		}
	})
	return true
}

// Outcome is the result of one publication.
type Outcome struct {
	effective []cluster.NodeID // nodes that enforce this map or a newer one
	missed    []cluster.NodeID
	acks      map[cluster.NodeID]rpc.MapAck
}

// delivery is one map, and the nodes that get it.
type delivery struct {
	nodes   []cluster.NodeID
	offline []cluster.NodeID // they get it, too, but are not counted or waited for
	env     candmap.Envelope
	at      cluster.Version
	docs    [][]byte
	change  []byte // makes the new roster from the one before; nil: there is none
}

// newPusher makes the pusher of a term.
func newPusher(cfg *Config) *pusher {
	return &pusher{
		call: cfg.Nodes, reach: newReach(), now: cfg.Now, log: cfg.Log, chain: cfg.Keeper.Since, turns: make(chan struct{}, rosterTurns),
		docs: func(missing []cluster.Digest) [][]byte { return cfg.Raft.State().Roster().Select(missing) },
		size: func() int { return len(cfg.Raft.State().Nodes) },
	}
}

// patience returns a time limit as it is for this cluster.
func (p *pusher) patience(limit time.Duration) time.Duration {
	if p.size == nil {
		return limit
	}
	return limit + time.Duration(p.size())*perNode
}

// rosterChange makes the newest roster from the one before.
type rosterChange struct {
	to   cluster.Digest
	what rpc.MapDelivery
}

// changed notes how the newest roster differs from the one before, unless it does not.
func (p *pusher) changed(to cluster.Digest, change []byte) {
	if change != nil {
		p.latest.Store(&rosterChange{to, rpc.MapDelivery{Docs: [][]byte{change}}.Shared()})
	}
}

// message returns what the nodes get first.
func (d delivery) message() rpc.MapDelivery {
	m := rpc.MapDelivery{Maps: []candmap.Envelope{d.env}}
	switch change := [][]byte{d.change}; {
	case !d.heavy(d.docs):
		m.Docs = d.docs
	case d.change != nil && !d.heavy(change):
		m.Docs = change
	}
	return m.Shared()
}

// heavy reports whether documents are too much to go to all nodes with the map.
func (d delivery) heavy(docs [][]byte) bool {
	size := 0
	for _, doc := range docs {
		size += len(doc)
	}
	return size*(len(d.nodes)+len(d.offline)) > heavyDocs
}

// toAll delivers the map to every node. It returns when all nodes have answered or failed,
// except those that were given up before. A node counts as done when it enforces the whole
// map. After each answer, toAll calls tell, if it is not nil, with the number of these nodes.
func (p *pusher) toAll(ctx context.Context, d delivery, tell func(done, all int)) Outcome {
	o := Outcome{acks: map[cluster.NodeID]rpc.MapAck{}}
	answers := make(chan answer, len(d.nodes)+len(d.offline))
	waits := map[cluster.NodeID]bool{}
	what, listed := d.message(), map[cluster.NodeID]bool{}
	for _, n := range d.nodes {
		listed[n] = true
		if p.begin(ctx, n, d.at, what, answers) && !p.reach.of(n).givenUp() {
			waits[n] = true
		}
	}
	for _, n := range d.offline {
		p.begin(ctx, n, d.at, what, answers)
	}
	for len(waits) > 0 {
		a := <-answers
		delete(waits, a.node)
		if listed[a.node] {
			o.take(a)
		}
		if tell != nil {
			tell(len(o.effective), len(d.nodes))
		}
	}
	o.miss(d.nodes)
	return o
}

// awayPatience is how long toLacking waits for a node that was given up. It may be back.
const awayPatience = 300 * time.Millisecond

// toLacking delivers the map only to the nodes that have not confirmed it.
func (p *pusher) toLacking(ctx context.Context, d delivery) Outcome {
	o := Outcome{acks: map[cluster.NodeID]rpc.MapAck{}}
	answers := make(chan answer, len(d.nodes))
	what := d.message()
	asked := 0
	for _, n := range d.nodes {
		c := p.reach.of(n)
		if !c.At.IsZero() && !d.at.Newer(c.Ack.Version) && c.enforces() {
			o.take(answer{n, c.Ack, true})
			continue
		}
		bounded, cancel := ctx, context.CancelFunc(func() {})
		if c.givenUp() {
			bounded, cancel = context.WithTimeout(ctx, awayPatience)
		}
		defer cancel()
		if p.begin(bounded, n, d.at, what, answers) {
			asked++
		}
	}
	for range asked {
		o.take(<-answers)
	}
	o.miss(d.nodes)
	return o
}

// take counts a node that confirmed the map.
func (o *Outcome) take(a answer) {
	if a.ok {
		o.effective = append(o.effective, a.node)
		o.acks[a.node] = a.ack
	}
}

// miss notes the nodes that did not confirm the map.
func (o *Outcome) miss(nodes []cluster.NodeID) {
	for _, n := range nodes {
		if _, ok := o.acks[n]; !ok {
			o.missed = append(o.missed, n)
		}
	}
}

type answer struct {
	node cluster.NodeID
	ack  rpc.MapAck
	ok   bool
}

// begin delivers to one node in the background. After the end of the term it returns false
// instead.
func (p *pusher) begin(ctx context.Context, n cluster.NodeID, at cluster.Version, what rpc.MapDelivery, answers chan<- answer) bool {
	return p.start(func() {
		var ack rpc.MapAck
		err := task.Contain(func() (err error) {
			ack, err = p.toOne(ctx, n, what)
			return err
		})
		answers <- answer{n, ack, err == nil && !at.Newer(ack.Version) && enforces(ack)}
	})
}

// toOne delivers one map to one node. A node that cannot verify the map has missed a change
// of the authority, and gets the maps in between, too.
func (p *pusher) toOne(parent context.Context, node cluster.NodeID, what rpc.MapDelivery) (rpc.MapAck, error) {
	ctx, cancel := context.WithTimeout(parent, p.patience(pushTimeout))
	defer cancel()
	began := time.Now()
	ack, err := p.call.PutMap(ctx, node, what)
	if cluster.CodeOf(err) == cluster.CodeTooLarge && len(what.Docs) > 0 {
		what = rpc.MapDelivery{Maps: what.Maps} // the map alone revokes roles; the roster follows in parts
		ack, err = p.call.PutMap(ctx, node, what)
	}
	if c := cluster.CodeOf(err); c == cluster.CodeBadSignature || c == cluster.CodeConflict {
		// If the chain is too long for one delivery, the next one continues after the map
		// that the node acknowledged.
		if maps := p.chain(p.reach.of(node).Ack.Version); len(maps) > 0 {
			ack, err = p.call.PutMap(ctx, node, rpc.MapDelivery{Maps: maps, Docs: what.Docs})
		}
	}
	took := time.Since(began)
	if err == nil {
		ack, err = p.complete(parent, node, ack)
	}
	p.note(parent, node, ack, err, took)
	return ack, err
}

// complete delivers the roster documents that a node says it lacks. A delivery has only the
// documents that are new with its map, so a node that missed a map lacks some. Without them
// it does not know new keys, and refuses nodes that have just renewed theirs.
func (p *pusher) complete(parent context.Context, node cluster.NodeID, ack rpc.MapAck) (rpc.MapAck, error) {
	if len(ack.Missing) == 0 || p.docs == nil {
		return ack, nil
	}
	select {
	case p.turns <- struct{}{}:
	case <-parent.Done():
		return ack, context.Cause(parent)
	}
	defer func() { <-p.turns }()
	ctx, cancel := context.WithTimeout(parent, pushTimeout)
	defer cancel()
	if c := p.latest.Load(); c != nil && slices.Equal(ack.Missing, []cluster.Digest{c.to}) {
		// Most nodes have the roster before. To any other one this changes nothing.
		more, err := p.call.PutMap(ctx, node, c.what)
		if err != nil {
			return ack, err
		}
		ack = more
	}
	var before []cluster.Digest
	for len(ack.Missing) > 0 && !slices.Equal(ack.Missing, before) {
		before = ack.Missing
		docs := portion(p.docs(ack.Missing))
		if len(docs) == 0 {
			break // they belong to an older roster, and a newer map is on its way
		}
		more, err := p.call.PutMap(ctx, node, rpc.MapDelivery{Docs: docs})
		if err != nil {
			return ack, err
		}
		ack = more
	}
	return ack, nil
}

// portion returns as many documents as go into one delivery, and at least one.
func portion(docs [][]byte) [][]byte {
	const most = 4 << 20
	size := 0
	for i, doc := range docs {
		if size += len(doc); size > most && i > 0 {
			return docs[:i]
		}
	}
	return docs
}

// beacon delivers a beacon to every node and returns when all have answered or
// failed.
func (p *pusher) beacon(parent context.Context, nodes []cluster.NodeID, env candmap.Envelope) {
	ctx, cancel := context.WithTimeout(parent, p.patience(beaconTimeout))
	defer cancel()
	var all task.Fanout
	for _, n := range nodes {
		all.Go(func() {
			began := time.Now()
			ack, err := p.call.PutBeacon(ctx, n, env)
			if cluster.CodeOf(err) == cluster.CodeBadSignature {
				// The node holds a map with other voters, for example from before a recovery.
				// Nobody but this master delivers the newest map to it.
				p.reach.strange(n)
				return
			}
			p.note(parent, n, ack, err, time.Since(began))
		})
	}
	all.Wait()
}

// note remembers the answer, or the failure. It ignores failures that come from the caller
// giving up.
func (p *pusher) note(parent context.Context, node cluster.NodeID, ack rpc.MapAck, err error, took time.Duration) {
	switch {
	case err == nil:
		p.reach.answered(node, ack, p.now(), took > p.patience(slowAnswer))
	case parent.Err() == nil:
		p.reach.failed(node, err, p.now())
	}
}

// wait refuses new deliveries, and waits for those in progress.
func (p *pusher) wait() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.pending.Wait()
}
