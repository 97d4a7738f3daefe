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

// Timeouts and limits for delivering maps and beacons. A node whose last deliveries have failed still
// gets each map, but the master normally does not wait for its answer.
const (
	pushTimeout   = 3 * time.Second
	givenUpAfter  = 2 // consecutive failures after which the master stops waiting for a node
	beaconTimeout = 2 * time.Second
	// perNode is added to the timeouts once for each node in the cluster, because the master must call
	// all nodes at the same time.
	perNode = time.Millisecond

	// maxBroadcastBytes limits the bytes of roster data sent along with a map, summed over all nodes. A map may
	// revoke roles, so a large roster must not delay it. If the new roster documents exceed the limit,
	// a diff of the roster is sent instead. If the diff is too large as well, the map is sent alone,
	// and the missing documents follow to at most rostersAtOnce nodes at a time.
	maxBroadcastBytes = 8 << 20
	rostersAtOnce     = 32
)

// pusher delivers maps and beacons to all nodes in parallel, and records their answers in the field
// contacts. It is safe for concurrent use, and deliveries to the same node may overlap.
//
// A delivery can continue in the background after its caller has returned, but ends before Leader.Run
// returns. To ensure that, startBackground counts each delivery in the WaitGroup pending.
// drainDeliveries sets the field closed and then waits for that WaitGroup.
type pusher struct {
	call     Nodes
	contacts *contactTable
	now      func() time.Time
	log      *zap.Logger
	// chain returns the maps that a node needs in order to verify the newest map. The parameter
	// from is the version of the node's current map.
	chain func(from cluster.Version) []candmap.Envelope
	// docs looks up the given digests in the newest roster, and returns the matching documents.
	docs func(missing []cluster.Digest) [][]byte
	size func() int // returns the number of nodes; if nil, the cluster is assumed to be small

	latest      atomic.Pointer[rosterChange]
	rosterSlots chan struct{} // semaphore that limits concurrent deliveries of missing roster documents
	largeSlots  chan struct{} // semaphore that limits concurrent deliveries of large maps
	deltas      deltaCache

	mu         sync.Mutex             // guards delivering and closed
	delivering map[cluster.NodeID]int // number of map deliveries in progress, by node
	closed     bool                   // the term has ended
	pending    sync.WaitGroup         // tracks the goroutines started by startBackground
}

// errClosing is returned for work that is requested after this master's term has ended.
var errClosing = errors.New("this node no longer leads")

// startBackground runs f in a new goroutine and returns true. If the term has ended, it returns false
// without running f.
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

// containPanic calls f and converts a panic into an error. It also logs the panic, because in
// background work nobody may be left to receive the error.
func (p *pusher) containPanic(f func() error) (err error) {
	if bug := task.ContainFunc(func() { err = f() }); bug != nil {
		p.log.Error("a delivery to a node has failed", zap.Error(bug))
		return bug
	}
	return err
}

// delivery describes a signed map to be sent, and the nodes to send it to.
type delivery struct {
	nodes   []cluster.NodeID // the online nodes, whose results make up the Outcome
	offline []cluster.NodeID // offline nodes, which get the map but are neither counted nor waited for
	moved   []cluster.NodeID // nodes with new addresses, which are waited for despite earlier failures
	env     candmap.Envelope // the signed map
	at      cluster.Version  // the map's version
	docs    [][]byte         // the roster documents to send with the map
	change  []byte           // diff from the previous roster to the new one, or nil
}

// newPusher returns a pusher for use during one term as master.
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
		},
		docs: func(missing []cluster.Digest) [][]byte { return cfg.Raft.State().Roster().Select(missing) },
		size: func() int { return len(cfg.Raft.State().Nodes) },
	}
}

// scaleTimeout returns limit plus perNode for each node in the cluster.
func (p *pusher) scaleTimeout(limit time.Duration) time.Duration {
	if p.size == nil {
		return limit
	}
	return limit + time.Duration(p.size())*perNode
}

// buildMessage returns the first message to send to each node. It contains the map, plus the new roster
// documents or else the roster diff, if they fit within maxBroadcastBytes.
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

// isTooLarge reports whether sending docs to all nodes of the delivery would exceed maxBroadcastBytes bytes in
// total.
func (d delivery) isTooLarge(docs [][]byte) bool {
	size := 0
	for _, doc := range docs {
		size += len(doc)
	}
	return size*(len(d.nodes)+len(d.offline)) > maxBroadcastBytes
}

// deliverToAll delivers the map to every node. It waits until the online nodes have answered or failed,
// except for those that have repeatedly failed or been slow before. If the callback tell is not nil, it
// is called after each answer with the number of online nodes that fully enforce the map, and the
// number of all online nodes.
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

// givenUpTimeout is the short timeout for a call to a node that is probably down. Such a node is still
// tried, because it may have come back.
const givenUpTimeout = 300 * time.Millisecond

// deliverToUnconfirmed delivers the map to the online nodes that have not confirmed it yet. The
// returned Outcome also includes the nodes that had confirmed it before.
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

// startDelivery delivers a map to node n in the background, and sends the result on answers. If the
// term has ended, it returns false and sends nothing.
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

// deliverToNode delivers a map to one node and records the result. If the node cannot verify the map
// because it has missed a change of the signing keys, the maps in between are sent too.
func (p *pusher) deliverToNode(ctx context.Context, node cluster.NodeID, what rpc.MapDelivery) (rpc.MapAck, error) {
	defer p.probeIfLate(ctx, node)()
	return p.deliverWithin(ctx, node, what, pushTimeout)
}

func (p *pusher) deliverWithin(parent context.Context, node cluster.NodeID, what rpc.MapDelivery, limit time.Duration) (rpc.MapAck, error) {
	calls := mapCalls{pusher: p, limit: limit, node: node, expectsAnswer: p.contacts.getContact(node).isAwaited()}
	ack, err := calls.putNewestMap(parent, what)
	if cluster.CodeOf(err) == cluster.CodeTooLarge && len(what.Docs) > 0 {
		// Retry with the map alone, which is enough to revoke roles. deliverMissingDocs then sends the
		// roster in parts.
		what = rpc.MapDelivery{Maps: what.Maps}
		ack, err = calls.putNewestMap(parent, what)
	}

	// If the node cannot verify the map, send the chain of maps that leads up to that map. Start after
	// the map that the node last acknowledged, because the whole chain may be too long for one message.
	// If the node still cannot verify the map, send the chain from its beginning: a node whose disk was
	// restored has lost the acknowledged map.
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
	err = p.checkAnswer(parent, node, ack, err)
	p.noteResult(parent, node, ack, err, calls.took)
	return ack, err
}

// needsChain reports whether err means that a node refused a map, but might accept it together with the
// preceding maps.
func needsChain(err error) bool {
	code := cluster.CodeOf(err)
	return code == cluster.CodeBadSignature || code == cluster.CodeConflict
}

// redeliverMap delivers the map env to node even if the node has already acknowledged it, and so
// refreshes the node's Contact.
func (p *pusher) redeliverMap(ctx context.Context, node cluster.NodeID, env candmap.Envelope) {
	_, _ = p.deliverToNode(ctx, node, rpc.MapDelivery{Maps: []candmap.Envelope{env}}) // deliverToNode records the result
}

// deliverBeacon delivers a beacon to nodes, and returns when all have answered or failed. The number of
// parallel calls is not limited, because calls to unresponsive nodes could otherwise delay the other
// nodes until their leases expire.
func (p *pusher) deliverBeacon(parent context.Context, nodes []cluster.NodeID, env candmap.Envelope) {
	ctx, cancel := context.WithTimeout(parent, p.scaleTimeout(beaconTimeout))
	defer cancel()

	task.ForEach(nodes, task.Unlimited, func(_ int, n cluster.NodeID) {
		began := time.Now()
		ack, err := p.call.PutBeacon(ctx, n, env)
		took := time.Since(began)
		err = p.checkAnswer(parent, n, ack, err)
		if cluster.CodeOf(err) == cluster.CodeBadSignature {
			// The node cannot verify the beacon because its map lists other voters, for example from
			// before a recovery. Schedule a delivery of the newest map, which the node gets from nobody
			// but this master.
			p.contacts.noteUnknownVoters(n)
			return
		}
		p.noteResult(parent, n, ack, err, took)
	})
}

// noteResult records the answer or the failure of a delivery in the node's Contact. A failure is
// ignored if parent is done, since the caller rather than the node has caused it.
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
