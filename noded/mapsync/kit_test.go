package mapsync

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"go.uber.org/zap/zaptest"

	"rolekey/candmap"
	ct "rolekey/candmap/candmaptest"
	"rolekey/candmap/gossip"
	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/rpc"
)

// fleet is a group of nodes that call each other in memory. Its maps have the voters 1 to
// 3 and the nodes 1 to 4.
type fleet struct {
	t      *testing.T
	clock  *ct.Clock
	roster *candmap.Roster
	first  *candmap.Map
	nodes  map[cluster.NodeID]*Feed
	refuse error // the answer of all nodes; nil: they send their maps

	renewed bool // all nodes have other keys than their roster lists

	calls  func(to cluster.NodeID) // is told of each call; may be nil
	denies func() bool             // whether a node does not know the caller; may be nil
	silent map[cluster.NodeID]bool // nodes that never answer

	onHealth func(from cluster.NodeID, h *rpc.HealthReply) // may change the answer; may be nil

	onClock func() // is called when a keeper reads the clocks; may be nil
}

func (f *fleet) readClocks() candmap.Clocks {
	if f.onClock != nil {
		f.onClock()
	}
	return f.clock.Now()
}

func newFleet(t *testing.T) *fleet {
	f := &fleet{t: t, clock: ct.NewClock(), roster: ct.Roster(1, 2, 3, 4), first: ct.Map(1, 2, 3), nodes: map[cluster.NodeID]*Feed{}}
	f.first.Roster = f.roster.Hash()
	return f
}

// add creates node n with the first map.
func (f *fleet) add(n int) *Feed {
	f.t.Helper()
	store, changes := &ct.Store{}, &task.Bell{}
	keeper, err := candmap.NewKeeper(candmap.KeeperConfig{Store: store, Clocks: f.readClocks, Polls: true, OnChange: func(*candmap.View) { changes.Ring() }})
	if err != nil {
		f.t.Fatal(err)
	}
	if _, err := ct.Install(f.t.Context(), keeper, ct.Seal(f.first, 1, 2), ct.Docs(f.roster)); err != nil {
		f.t.Fatal(err)
	}
	dir := f.t.TempDir()
	keys := filepath.Join(dir, "gossip.key")
	if err := os.WriteFile(keys, make([]byte, gossip.KeySize), 0o600); err != nil {
		f.t.Fatal(err)
	}
	log := zaptest.NewLogger(f.t)
	feed, err := New(Config{
		Cluster: ct.Cluster, Self: ct.NodeID(n), Keeper: keeper, Store: store, Client: f, Hints: OpenHints(dir, log),
		Connect: func(*candmap.View) (Client, error) { return f, nil },
		KeyFile: keys, Gossip: gossip.Config{AdvertiseAddr: ct.Addr(n), Port: 1813},
		Changes: changes, Changed: changes.Ring, Clocks: f.readClocks, Log: log,
	})
	if err != nil {
		f.t.Fatal(err)
	}
	f.nodes[ct.NodeID(n)] = feed
	return feed
}

// next returns the map after the first one.
func (f *fleet) next() *candmap.Map { return ct.Next(f.first) }

// Call implements Client with the handlers of noded.
func (f *fleet) Call(ctx context.Context, to rpc.Target, m rpc.Method, arg string, _, resp any) error {
	node := f.nodes[to.Node]
	for _, n := range f.roster.Nodes() {
		if to.Addr.Addr() == n.Addresses[0] {
			node = f.nodes[n.UUID]
		}
	}
	if f.calls != nil {
		f.calls(to.Node)
	}
	if f.silent[to.Node] {
		<-ctx.Done()
	}
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case f.refuse != nil:
		return f.refuse
	case f.renewed && !to.Node.IsZero():
		return cluster.Errorf(cluster.CodeIdentityMismatch, "the server's key is not the one in the roster")
	case m.Tier > rpc.TierOpen && f.denies != nil && f.denies():
		return cluster.Errorf(cluster.CodeNotInRoster, "who are you?")
	case node == nil:
		return cluster.Errorf(cluster.CodeUnavailable, "nobody answers")
	}
	keeper := node.cfg.Keeper
	switch m.Name {
	case rpc.MethodHealth.Name:
		*resp.(*rpc.HealthReply) = rpc.HealthReply{OK: true, Version: keeper.View().At(), Hash: keeper.View().Map.Hash}
		if f.onHealth != nil {
			f.onHealth(to.Node, resp.(*rpc.HealthReply))
		}
	case rpc.MethodMapGet.Name:
		from, err := cluster.ParseVersion(arg)
		if err != nil {
			return err
		}
		got := rpc.MapPull{Maps: keeper.Since(from)}
		if b, ok := keeper.Beacon(); ok {
			got.Beacon = &b
		}
		*resp.(*rpc.MapPull) = got
	case rpc.MethodRosterGet.Name:
		want, err := cluster.ParseDigest(arg)
		if err != nil {
			return err
		}
		*resp.(*[]byte) = keeper.View().Roster.Docs()[want]
	default:
		f.t.Errorf("%s is called", m.Name)
	}
	return nil
}

// Close implements Client.
func (f *fleet) Close() error { return nil }
