package leader

import (
	"context"
	"errors"
	"slices"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/candmap"
	"rolekey/candmap/candmaptest"
	"rolekey/cluster"
	"rolekey/internal/report/fault"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// nobody is for twins that answer some calls: the others panic.
type nobody struct{ Nodes }

func (nobody) FetchAccess(context.Context, cluster.NodeID) (rpc.AccessReport, error) {
	return rpc.AccessReport{}, errUnanswered
}

func (n nobody) SearchAccess(ctx context.Context, node cluster.NodeID, _ rpc.AccessQuery) (rpc.AccessReport, error) {
	return n.FetchAccess(ctx, node)
}

func (nobody) VersionAt(context.Context, rpc.Target) (rpc.VersionReply, error) {
	return rpc.VersionReply{Features: cluster.MinFeatureLevel}, nil
}

var errUnanswered = cluster.Errorf(cluster.CodeUnavailable, "the test does not answer this call")

func (nobody) HasLostConnection(cluster.NodeID, time.Duration) bool { return false }

func (nobody) FindDiskFault(context.Context, cluster.NodeID) (string, error) {
	return "", errUnanswered
}

func (nobody) FetchOverruledClaim(context.Context, cluster.NodeID) (rpc.OverruledClaim, error) {
	return rpc.OverruledClaim{}, errUnanswered
}

func (nobody) FetchMachineKeys(context.Context, rpc.Target) (rpc.MachineKeysReply, error) {
	return rpc.MachineKeysReply{}, cluster.Errorf(cluster.CodeNotFound, "no such call")
}

// nodeds plays the noded of every node. One without an entry never answers.
type nodeds struct {
	nobody
	mu    sync.Mutex
	nodes map[cluster.NodeID]*nodedTwin
}

// nodedTwin answers deliveries; answer may be nil.
type nodedTwin struct {
	answer  func(d rpc.MapDelivery) (rpc.MapAck, error)
	got     []rpc.MapDelivery
	beacons int
	missing bool // it says that it lacks its SSH key
}

func newNodeds() *nodeds { return &nodeds{nodes: map[cluster.NodeID]*nodedTwin{}} }

func (n *nodeds) PutMap(ctx context.Context, node cluster.NodeID, d rpc.MapDelivery) (rpc.MapAck, error) {
	n.mu.Lock()
	twin := n.nodes[node]
	var missing bool
	if twin != nil {
		twin.got = append(twin.got, d)
		missing = twin.missing
	}
	n.mu.Unlock()
	if twin == nil {
		<-ctx.Done()
		return rpc.MapAck{}, ctx.Err()
	}
	if twin.answer != nil {
		return twin.answer(d)
	}
	m, err := candmap.DecodeMap(d.Maps[len(d.Maps)-1].Payload)
	if err != nil {
		return rpc.MapAck{}, err
	}
	return rpc.MapAck{Enforced: true, Version: m.At(), Fresh: true, SSHMissing: missing}, nil
}

func (n *nodeds) PutBeacon(ctx context.Context, node cluster.NodeID, _ candmap.Envelope) (rpc.MapAck, error) {
	n.mu.Lock()
	twin := n.nodes[node]
	var missing bool
	if twin != nil {
		twin.beacons++
		missing = twin.missing
	}
	n.mu.Unlock()
	if twin == nil {
		<-ctx.Done()
		return rpc.MapAck{}, ctx.Err()
	}
	return rpc.MapAck{Enforced: true, Fresh: true, SSHMissing: missing}, nil
}

func (n *nodeds) up(ids ...cluster.NodeID) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, id := range ids {
		n.nodes[id] = &nodedTwin{}
	}
}

func nodeIDs(n int) (ids []cluster.NodeID) {
	for i := range n {
		ids = append(ids, candmaptest.NodeID(i+1))
	}
	return ids
}

func fakePusher(call Nodes) *pusher {
	return &pusher{call: call, contacts: newContactTable(), now: time.Now, rosterSlots: make(chan struct{}, 1), chain: func(cluster.Version) []candmap.Envelope { return nil }}
}

// theMap is version 1.2 and what it says.
func theMap() (candmap.Envelope, cluster.Version) {
	m := candmaptest.Next(candmaptest.Map(1))
	return candmaptest.Seal(m, 1), m.At()
}

func TestPushCountsWhoConfirmed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ids := nodeIDs(5)
		world := newNodeds()
		world.up(ids[:3]...)
		env, at := theMap()
		world.nodes[ids[1]].answer = func(rpc.MapDelivery) (rpc.MapAck, error) { // holds an older one, and stays with it
			return rpc.MapAck{Enforced: true, Version: cluster.Version{Epoch: 1, Version: 1}}, nil
		}
		world.nodes[ids[2]].answer = func(rpc.MapDelivery) (rpc.MapAck, error) { // is ahead already
			return rpc.MapAck{Enforced: true, Version: cluster.Version{Epoch: 1, Version: 9}}, nil
		}
		p := fakePusher(world)
		var told []int
		start := time.Now()
		o := p.deliverToAll(t.Context(), delivery{nodes: ids, env: env, at: at}, func(done, all int) {
			if all != 5 {
				t.Errorf("progress of %d nodes, want 5", all)
			}
			told = append(told, done)
		})
		if took := time.Since(start); took != pushTimeout {
			t.Errorf("it took %s, want the patience of %s", took, pushTimeout)
		}
		slices.SortFunc(o.effective, state.CompareID)
		if !slices.Equal(o.effective, []cluster.NodeID{ids[0], ids[2]}) || !slices.Equal(o.missed, []cluster.NodeID{ids[1], ids[3], ids[4]}) {
			t.Errorf("effective on %v, missed %v", o.effective, o.missed)
		}
		if len(told) != 5 || told[4] != 2 {
			t.Errorf("progress was %v", told)
		}
		p.drainDeliveries()
	})
}

// TestPushDoesNotWaitForTheDead: after two failures a node is tried, and not
// waited for; an answer brings it back.
func TestPushDoesNotWaitForTheDead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ids := nodeIDs(3)
		world := newNodeds()
		world.up(ids[:2]...)
		p := fakePusher(world)
		env, at := theMap()
		for i := range givenUpAfter {
			start := time.Now()
			p.deliverToAll(t.Context(), delivery{nodes: ids, env: env, at: at}, nil)
			if took := time.Since(start); took != pushTimeout {
				t.Errorf("attempt %d took %s", i, took)
			}
		}
		start := time.Now()
		o := p.deliverToAll(t.Context(), delivery{nodes: ids, env: env, at: at}, nil)
		if took := time.Since(start); took > 0 {
			t.Errorf("the push waited %s for a node that was given up", took)
		}
		if !slices.Equal(o.missed, ids[2:]) {
			t.Errorf("missed %v", o.missed)
		}
		p.pending.Wait()
		world.up(ids[2])
		p.deliverToAll(t.Context(), delivery{nodes: ids, env: env, at: at}, nil)
		p.pending.Wait()
		if f := p.contacts.getContact(ids[2]).Failures; f != 0 {
			t.Errorf("a node that answered counts %d failures", f)
		}
		if o := p.deliverToAll(t.Context(), delivery{nodes: ids, env: env, at: at}, nil); len(o.missed) > 0 {
			t.Errorf("missed %v", o.missed)
		}
	})
}

// TestPushSendsTheChain to a node that cannot verify the newest map alone.
func TestPushSendsTheChain(t *testing.T) {
	for _, code := range []cluster.Code{cluster.CodeBadSignature, cluster.CodeConflict} {
		ids := nodeIDs(1)
		world := newNodeds()
		world.up(ids...)
		env, at := theMap()
		older := candmaptest.Seal(candmaptest.Map(1), 1)
		twin := world.nodes[ids[0]]
		twin.answer = func(d rpc.MapDelivery) (rpc.MapAck, error) {
			if len(d.Maps) == 1 {
				return rpc.MapAck{}, cluster.Errorf(code, "it lacks signatures")
			}
			return rpc.MapAck{Enforced: true, Version: at}, nil
		}
		p := fakePusher(world)
		p.contacts.noteAnswer(ids[0], rpc.MapAck{Enforced: true, Version: cluster.Version{Epoch: 1, Version: 1}}, time.Now(), 0)
		var asked []cluster.Version
		p.chain = func(from cluster.Version) []candmap.Envelope {
			asked = append(asked, from)
			return []candmap.Envelope{older, env} // Since ends with the current map
		}
		docs := [][]byte{[]byte("doc")}
		o := p.deliverToAll(t.Context(), delivery{nodes: ids, env: env, at: at, docs: docs}, nil)
		if len(o.effective) != 1 || len(twin.got) != 2 {
			t.Fatalf("%s: effective on %v after %d deliveries", code, o.effective, len(twin.got))
		}
		if !slices.Equal(asked, []cluster.Version{{Epoch: 1, Version: 1}}) {
			t.Errorf("the chain was asked for from %v", asked)
		}
		second := twin.got[1]
		if len(second.Maps) != 2 || second.Maps[0].Hash() != older.Hash() || second.Maps[1].Hash() != env.Hash() || len(second.Docs) != 1 {
			t.Errorf("%s: %d maps and %d documents were sent", code, len(second.Maps), len(second.Docs))
		}
	}
}

// TestPushSendsAtMostOneAnswerOfTheChain: more maps than a delivery may hold
// would be refused as a whole.
func TestPushSendsAtMostOneAnswerOfTheChain(t *testing.T) {
	ids := nodeIDs(1)
	world := newNodeds()
	world.up(ids...)
	env, at := theMap()
	world.nodes[ids[0]].answer = func(d rpc.MapDelivery) (rpc.MapAck, error) {
		switch {
		case len(d.Maps) > candmap.MaxChain:
			return rpc.MapAck{}, cluster.Errorf(cluster.CodeTooLarge, "%d maps", len(d.Maps))
		case len(d.Maps) == 1:
			return rpc.MapAck{}, cluster.Errorf(cluster.CodeBadSignature, "it lacks signatures")
		}
		return rpc.MapAck{Enforced: true, Version: at}, nil
	}
	p := fakePusher(world)
	p.chain = func(cluster.Version) []candmap.Envelope {
		return append(slices.Repeat([]candmap.Envelope{candmaptest.Seal(candmaptest.Map(1), 1)}, candmap.MaxChain-1), env)
	}
	if o := p.deliverToAll(t.Context(), delivery{nodes: ids, env: env, at: at}, nil); len(o.missed) > 0 {
		t.Errorf("not taken: %s", p.contacts.getContact(ids[0]).Err)
	}
}

func TestPushKeepsOtherErrors(t *testing.T) {
	ids := nodeIDs(1)
	world := newNodeds()
	world.up(ids...)
	twin := world.nodes[ids[0]]
	twin.answer = func(rpc.MapDelivery) (rpc.MapAck, error) {
		return rpc.MapAck{}, cluster.Errorf(cluster.CodeMapFork, "two forms")
	}
	p := fakePusher(world)
	env, at := theMap()
	if o := p.deliverToAll(t.Context(), delivery{nodes: ids, env: env, at: at}, nil); len(o.missed) != 1 || len(twin.got) != 1 {
		t.Errorf("missed %v after %d deliveries", o.missed, len(twin.got))
	}
	if c := p.contacts.getContact(ids[0]); c.Failures != 1 || c.Err == "" {
		t.Errorf("noted %+v", c)
	}
}

func TestBeaconGoesToAllAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ids := nodeIDs(6)
		world := newNodeds()
		world.up(ids[:3]...)
		p := fakePusher(world)
		start := time.Now()
		p.deliverBeacon(t.Context(), ids, candmap.Envelope{})
		if took := time.Since(start); took != beaconTimeout {
			t.Errorf("it took %s", took)
		}
		for i, id := range ids {
			if got, want := p.contacts.getContact(id).Failures, i/3; got != want {
				t.Errorf("node %d has %d failures, want %d", i, got, want)
			}
		}
	})
}

// A noded that was stopped for a moment has refused some connections. The first map after its start
// counts it. If the machine falls silent instead, only one map waits for it.
func TestPushAwaitsARestartedNoded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ids, world := nodeIDs(1), newNodeds()
		env, at := theMap()
		p := fakePusher(world)
		defer p.drainDeliveries()
		deliver := func() Outcome { return p.deliverToAll(t.Context(), delivery{nodes: ids, env: env, at: at}, nil) }
		refuse := func() {
			world.nodes[ids[0]] = &nodedTwin{answer: func(rpc.MapDelivery) (rpc.MapAck, error) { return rpc.MapAck{}, syscall.ECONNREFUSED }}
			for range givenUpAfter {
				deliver()
			}
		}
		refuse()
		world.up(ids...)
		if o := deliver(); len(o.missed) > 0 {
			t.Error("the restarted noded was not awaited")
		}
		synctest.Wait()
		refuse()
		delete(world.nodes, ids[0])
		began := time.Now()
		deliver()
		deliver()
		if took := time.Since(began); took != pushTimeout {
			t.Errorf("two maps waited %s for a silent machine, want %s", took, pushTimeout)
		}
	})
}

// However many nodes are silent, the one after them gets maps and beacons before any time passes.
func TestG4SilentNodesDelayNoDelivery(t *testing.T) {
	ids := nodeIDs(5000)
	env, at := theMap()
	d := delivery{nodes: ids, env: env, at: at}
	for name, deliver := range map[string]func(*testing.T, *pusher){
		"map":          func(t *testing.T, p *pusher) { p.deliverToAll(t.Context(), d, nil) },
		"confirmation": func(t *testing.T, p *pusher) { p.deliverToUnconfirmed(t.Context(), d) },
		"beacon":       func(t *testing.T, p *pusher) { p.deliverBeacon(t.Context(), ids, candmap.Envelope{}) },
	} {
		synctest.Test(t, func(t *testing.T) {
			world, last := newNodeds(), ids[len(ids)-1]
			world.up(last)
			p, done := fakePusher(world), make(chan struct{})
			go func() { defer close(done); deliver(t, p) }()
			if synctest.Wait(); p.contacts.getContact(last).At.IsZero() {
				t.Errorf("%s: the node that answers waits behind silent ones", name)
			}
			<-done
			p.drainDeliveries()
		})
	}
}

// TestOnlyThoseWhoLackTheMapAreAsked: who confirmed it counts, also when it does not
// answer any more, and where all have, nobody is asked.
func TestOnlyThoseWhoLackTheMapAreAsked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ids := nodeIDs(5)
		world := newNodeds()
		world.up(ids[:4]...)
		env, at := theMap()
		p := fakePusher(world)
		d := delivery{nodes: ids, env: env, at: at}
		p.contacts.noteAnswer(ids[0], rpc.MapAck{Enforced: true, Version: at}, time.Now(), 0)
		p.contacts.noteFailure(ids[0], errors.New("gone since"), time.Now())
		p.contacts.noteAnswer(ids[1], rpc.MapAck{Version: at, Faults: fault.MakeList(fault.NotApplied, "no space left on device")}, time.Now(), 0)
		for _, n := range ids[3:] { // given up; the first of them is back
			p.contacts.noteFailure(n, errors.New("silence"), time.Now())
			p.contacts.noteFailure(n, errors.New("silence"), time.Now())
		}
		began := time.Now()
		o := p.deliverToUnconfirmed(t.Context(), d)
		if took := time.Since(began); took != givenUpTimeout {
			t.Errorf("it took %s, want %s", took, givenUpTimeout)
		}
		slices.SortFunc(o.effective, state.CompareID)
		if !slices.Equal(o.effective, ids[:4]) || !slices.Equal(o.missed, ids[4:]) {
			t.Errorf("effective on %v, missed %v", o.effective, o.missed)
		}
		asked := len(world.nodes[ids[1]].got)
		d.nodes = ids[:4]
		if o := p.deliverToUnconfirmed(t.Context(), d); len(o.effective) != 4 || len(world.nodes[ids[1]].got) != asked || len(world.nodes[ids[0]].got) > 0 {
			t.Errorf("nodes that follow the map were asked again, or not counted: %v", o.effective)
		}
		d.at = cluster.Version{Epoch: 1, Version: 99}
		if o := p.deliverToUnconfirmed(t.Context(), d); len(o.effective) > 0 {
			t.Errorf("an older map counts: %v", o.effective)
		}
		p.drainDeliveries()
	})
}

func (*nodeds) Clock(context.Context, cluster.NodeID) (time.Time, error) {
	return time.Time{}, context.DeadlineExceeded
}
