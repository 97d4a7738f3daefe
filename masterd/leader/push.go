package leader

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/slack"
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
	// instead. If that is too much as well, the map goes alone, and then at most rostersAtOnce
	// nodes at a time get what they lack.
	heavyDocs     = 8 << 20
	rostersAtOnce = 32
)

// pusher delivers maps and beacons to all nodes in parallel, and notes their answers in contacts. It
// is safe for concurrent use, and deliveries to the same node may overlap.
//
// A delivery can outlast the call that started it, but not Leader.Run: startBackground counts it in
// pending, and drainDeliveries sets closed before it waits for pending.
type pusher struct {
	call     Nodes
	contacts *contactTable
	now      func() time.Time
	log      *zap.Logger
	// chain returns the maps that prove the newest one to a node that holds this version.
	chain func(from cluster.Version) []candmap.Envelope
	// docs returns the missing documents if the newest roster has them.
	docs func(missing []cluster.Digest) [][]byte
	size func() int // of the cluster; nil: small

	latest      atomic.Pointer[rosterChange]
	rosterSlots chan struct{} // held while a node gets the documents that it lacks
	largeSlots  chan struct{} // held while a node gets a large map
	deltas      deltaCache

	mu         sync.Mutex             // guards delivering and closed
	delivering map[cluster.NodeID]int // counts the publications that are on their way to each node
	closed     bool                   // the term has ended
	pending    sync.WaitGroup         // the goroutines of startBackground
}

// errClosing refuses work after the end of the term.
var errClosing = errors.New("this node no longer leads")

// startBackground runs f in the background. After the end of the term it returns false instead.
func (p *pusher) startBackground(f func()) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return false
	}
	p.pending.Go(func() {
		_ = p.containPanic(func() error {
			f()
			return nil
		})
	})
	return true
}

// containPanic is task.Contain for work in the background. It also logs the panic, because the error
// may reach nobody.
func (p *pusher) containPanic(f func() error) (err error) {
	if bug := task.ContainFunc(func() { err = f() }); bug != nil {
		p.log.Error("a delivery to a node has failed", zap.Error(bug))
		return bug
	}
	return err
}

// delivery is one map, and the nodes that get it.
type delivery struct {
	nodes   []cluster.NodeID // the nodes that the Outcome counts
	offline []cluster.NodeID // these get the map, too, but are not counted or waited for
	moved   []cluster.NodeID // nodes with new addresses, which are waited for even if they were given up
	env     candmap.Envelope // the signed map
	at      cluster.Version  // its version
	docs    [][]byte         // the roster documents to send with it
	change  []byte           // makes the new roster from the one before; nil: there is none
}

// newPusher makes the pusher of a term.
func newPusher(cfg *Config) *pusher {
	return &pusher{
		call:        cfg.Nodes,
		contacts:    newContactTable(),
		now:         cfg.Now,
		log:         cfg.Log,
		chain:       cfg.Keeper.Since,
		rosterSlots: make(chan struct{}, rostersAtOnce),
		largeSlots:  make(chan struct{}, largeAtOnce),
		deltas: deltaCache{
			findMap:  cfg.Keeper.FindMap,
			previous: func() cluster.Digest { return cfg.Keeper.View().Map.Previous },
			level:    func() int { return cfg.Raft.State().FeatureLevel },
		},
		docs: func(missing []cluster.Digest) [][]byte { return cfg.Raft.State().Roster().Select(missing) },
		size: func() int { return len(cfg.Raft.State().Nodes) },
	}
}

// scaleTimeout lengthens a time limit by perNode for each node of the cluster.
func (p *pusher) scaleTimeout(limit time.Duration) time.Duration {
	if p.size == nil {
		return limit
	}
	return limit + time.Duration(p.size())*perNode
}

// buildMessage returns the first message to each node: the map, with as much of the roster as
// heavyDocs allows.
func (d delivery) buildMessage() rpc.MapDelivery {
	m := rpc.MapDelivery{Maps: []candmap.Envelope{d.env}}
	switch change := [][]byte{d.change}; {
	case !d.isTooLarge(d.docs):
		m.Docs = d.docs
	case d.change != nil && !d.isTooLarge(change):
		m.Docs = change
	}
	return m.Shared()
}

// isTooLarge reports whether documents are too much to go to all nodes with the map.
func (d delivery) isTooLarge(docs [][]byte) bool {
	size := 0
	for _, doc := range docs {
		size += len(doc)
	}
	return size*(len(d.nodes)+len(d.offline)) > heavyDocs
}

// deliverToAll delivers the map to every node. It returns when all nodes have answered or failed,
// except those that were given up before. A node counts as done when it enforces the whole
// map. After each answer, deliverToAll calls tell, if it is not nil, with the number of these nodes.
func (p *pusher) deliverToAll(ctx context.Context, d delivery, tell func(done, all int)) Outcome {
	o := Outcome{acks: map[cluster.NodeID]rpc.MapAck{}}
	answers := make(chan answer, len(d.nodes)+len(d.offline))
	waits := map[cluster.NodeID]bool{}

	what := d.buildMessage()
	listed := map[cluster.NodeID]bool{}
	for _, n := range d.nodes {
		listed[n] = true
		started := p.startDelivery(ctx, n, d.at, what, answers)
		awaited := started && (p.contacts.getContact(n).isAwaited() || slices.Contains(d.moved, n))
		if awaited {
			waits[n] = true
		}
	}
	for _, n := range d.offline {
		p.startDelivery(ctx, n, d.at, what, answers)
	}

	for len(waits) > 0 {
		a := <-answers
		delete(waits, a.node)
		if listed[a.node] {
			o.addAnswer(a)
		}
		if tell != nil {
			tell(len(o.effective), len(d.nodes))
		}
	}

	o.noteMissed(d.nodes)
	return o
}

// givenUpTimeout is how long deliverToUnconfirmed waits for a node that was given up. It may be back.
const givenUpTimeout = 300 * time.Millisecond

// deliverToUnconfirmed delivers the map only to the nodes that have not confirmed it.
func (p *pusher) deliverToUnconfirmed(ctx context.Context, d delivery) Outcome {
	o := Outcome{acks: map[cluster.NodeID]rpc.MapAck{}}
	answers := make(chan answer, len(d.nodes))
	what := d.buildMessage()

	asked := 0
	for _, n := range d.nodes {
		c := p.contacts.getContact(n)
		if !c.At.IsZero() && c.enforcesVersion(d.at) {
			o.addAnswer(answer{n, c.Ack, true})
			continue
		}

		bounded, cancel := ctx, context.CancelFunc(func() {})
		if !c.isAwaited() {
			bounded, cancel = slack.WithTimeout(ctx, givenUpTimeout)
		}
		defer cancel()
		if p.startDelivery(bounded, n, d.at, what, answers) {
			asked++
		}
	}

	for range asked {
		o.addAnswer(<-answers)
	}
	o.noteMissed(d.nodes)
	return o
}

// startDelivery delivers to one node in the background. After the end of the term it returns false
// instead.
func (p *pusher) startDelivery(
	ctx context.Context, n cluster.NodeID, at cluster.Version, what rpc.MapDelivery, answers chan<- answer,
) bool {
	p.countDelivery(n, 1)
	return p.startBackground(func() {
		var ack rpc.MapAck
		err := task.Contain(func() (err error) {
			ack, err = p.deliverToNode(ctx, n, what)
			return err
		})
		p.countDelivery(n, -1)
		confirmed := err == nil && !at.Newer(ack.Version) && ack.EnforcesMap()
		answers <- answer{n, ack, confirmed}
	})
}

func (p *pusher) countDelivery(n cluster.NodeID, change int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.delivering == nil {
		p.delivering = map[cluster.NodeID]int{}
	}
	p.delivering[n] += change
	if p.delivering[n] == 0 {
		delete(p.delivering, n)
	}
}

func (p *pusher) isDelivering(n cluster.NodeID) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.delivering[n] > 0
}

// deliverToNode delivers one map to one node. A node that cannot verify the map has missed a change
// of the authority, and gets the maps in between, too.
func (p *pusher) deliverToNode(ctx context.Context, node cluster.NodeID, what rpc.MapDelivery) (rpc.MapAck, error) {
	defer p.probeIfLate(ctx, node)()
	return p.deliverWithin(ctx, node, what, pushTimeout)
}

func (p *pusher) deliverWithin(parent context.Context, node cluster.NodeID, what rpc.MapDelivery, limit time.Duration) (rpc.MapAck, error) {
	calls := mapCalls{pusher: p, limit: limit, node: node, answers: p.contacts.getContact(node).isAwaited()}
	ack, err := calls.putNewestMap(parent, what)
	if cluster.CodeOf(err) == cluster.CodeTooLarge && len(what.Docs) > 0 {
		what = rpc.MapDelivery{Maps: what.Maps} // the map alone revokes roles; the roster follows in parts
		ack, err = calls.putNewestMap(parent, what)
	}

	// The chain continues after the map that the node acknowledged, because it may be too long for one
	// delivery. A node whose disk was restored no longer holds that map, and needs the whole chain.
	acknowledged := p.contacts.getContact(node).Ack.Version
	beginning := cluster.Version{}
	for _, from := range slices.Compact([]cluster.Version{acknowledged, beginning}) {
		if !needsChain(err) {
			break
		}
		if maps := p.chain(from); len(maps) > 0 {
			ack, err = calls.putMaps(parent, rpc.MapDelivery{Maps: maps, Docs: what.Docs})
		}
	}

	if err == nil {
		ack, err = p.deliverMissingDocs(parent, node, ack)
	}
	p.noteResult(parent, node, ack, err, calls.took)
	return ack, err
}

// needsChain reports whether a node has refused a map that it may accept after the earlier ones.
func needsChain(err error) bool {
	code := cluster.CodeOf(err)
	return code == cluster.CodeBadSignature || code == cluster.CodeConflict
}

// redeliverMap delivers a map to a node whatever it has acknowledged, and notes the result.
func (p *pusher) redeliverMap(ctx context.Context, node cluster.NodeID, env candmap.Envelope) {
	_, _ = p.deliverToNode(ctx, node, rpc.MapDelivery{Maps: []candmap.Envelope{env}}) // it notes the result
}

// deliverBeacon delivers a beacon to every node and returns when all have answered or
// failed. The number of parallel calls is not limited: otherwise calls to silent nodes could delay
// the others until their leases expire.
func (p *pusher) deliverBeacon(parent context.Context, nodes []cluster.NodeID, env candmap.Envelope) {
	ctx, cancel := context.WithTimeout(parent, p.scaleTimeout(beaconTimeout))
	defer cancel()
	task.ForEach(nodes, task.Unlimited, func(_ int, n cluster.NodeID) {
		began := time.Now()
		ack, err := p.call.PutBeacon(ctx, n, env)
		if cluster.CodeOf(err) == cluster.CodeBadSignature {
			// The node holds a map with other voters, for example from before a recovery.
			// Nobody but this master delivers the newest map to it.
			p.contacts.noteUnknownVoters(n)
			return
		}
		p.noteResult(parent, n, ack, err, time.Since(began))
	})
}

// noteResult remembers the answer, or the failure. It ignores failures that come from the caller
// giving up.
func (p *pusher) noteResult(parent context.Context, node cluster.NodeID, ack rpc.MapAck, err error, took time.Duration) {
	if err == nil {
		p.contacts.clocks.noteTime(node, ack.Time, took)
	}
	switch {
	case err == nil && took > slack.Add(p.scaleTimeout(slowAnswer)):
		p.contacts.noteAnswer(node, ack, p.now(), took)
	case err == nil:
		p.contacts.noteAnswer(node, ack, p.now(), 0)
	case parent.Err() == nil:
		p.contacts.noteFailure(node, err, p.now())
		if errors.Is(err, syscall.ECONNREFUSED) && took < slowAnswer {
			p.contacts.noteRefusal(node)
		}
	}
}

// drainDeliveries refuses new deliveries, and waits for those in progress.
func (p *pusher) drainDeliveries() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.pending.Wait()
}
