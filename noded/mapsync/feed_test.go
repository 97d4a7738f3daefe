package mapsync

import (
	"context"
	"errors"
	"net/netip"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"rolekey/candmap"
	ct "rolekey/candmap/candmaptest"
	"rolekey/cluster"
	"rolekey/rpc"
)

// A node that learns of a newer map from its beacon fetches that map.
func TestPullAfterABeacon(t *testing.T) {
	f := newFleet(t)
	master, other := f.add(1), f.add(4)
	m := f.next()
	if _, err := master.Deliver(t.Context(), &rpc.MapDelivery{Maps: []candmap.Envelope{ct.Seal(m, 1, 2)}}); err != nil {
		t.Fatal(err)
	}
	f.clock.Advance(2 * time.Minute)
	beacon := ct.Beacon(m, ct.Epoch0.Add(2*time.Minute), 1, 2)
	for _, n := range []*Feed{master, other} {
		if _, err := n.DeliverBeacon(beacon); err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- other.pullMissing(ctx) }()
	for {
		news := other.cfg.Changes.Wait()
		if v := other.cfg.Keeper.View(); v.At() == m.At() && other.cfg.Keeper.Fresh() {
			break
		}
		<-news
	}
	cancel()
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}

// No node can provide the map that local root confirmed, so the next delivery may contain
// it. Later deliveries may not.
func TestTrustEndsWithTheDelivery(t *testing.T) {
	f := newFleet(t)
	n := f.add(4)
	f.refuse = cluster.Errorf(cluster.CodeUnavailable, "nobody answers")
	m := f.next()
	ct.SetVoters(m, 5, 6, 7)
	strange := ct.Seal(m, 5, 6) // signed only by voters that this node does not know
	delivery := &rpc.MapDelivery{Maps: []candmap.Envelope{strange}}
	if _, err := n.Deliver(t.Context(), delivery); err == nil {
		t.Fatal("it is taken without the word of local root")
	}
	type result struct {
		reply rpc.TrustReply
		err   error
	}
	done := make(chan result, 1)
	go func() {
		reply, err := n.Trust(t.Context(), strange.Hash())
		done <- result{reply, err}
	}()
	for {
		if _, err := n.Deliver(t.Context(), delivery); err == nil {
			break
		}
	}
	if got := <-done; got.err != nil || got.reply.Version != m.At() || n.cfg.Keeper.View().Map.Hash != strange.Hash() {
		t.Errorf("trust: %+v, %v", got.reply, got.err)
	}
	if n.awaited.Load() != nil {
		t.Error("it is still awaited")
	}
}

// A scan ends with the newest map of all nodes that answer, and reports the answers.
func TestSurvey(t *testing.T) {
	f := newFleet(t)
	n, second := f.add(1), f.add(2)
	f.add(4)
	m := f.next()
	if _, err := second.Deliver(t.Context(), &rpc.MapDelivery{Maps: []candmap.Envelope{ct.Seal(m, 1, 2)}}); err != nil {
		t.Fatal(err)
	}
	var told []string
	for _, a := range n.Scan(t.Context()) {
		told = append(told, string(a.Name)+" "+a.Version.String()+" "+a.Problem)
	}
	want := []string{string(ct.Name(2)) + " 1.2 ", string(ct.Name(3)) + " 0.0 nobody answers", string(ct.Name(4)) + " 1.1 "}
	if !slices.Equal(told, want) || n.cfg.Keeper.View().At() != m.At() {
		t.Errorf("%q, and map %s is held; want %q", told, n.cfg.Keeper.View().At(), want)
	}
}

// Hints survive a restart, and are dropped when the roster contains the same addresses.
func TestHints(t *testing.T) {
	f := newFleet(t)
	n := f.add(4)
	moved := netip.MustParseAddr("198.51.100.7")
	r, err := n.TakeHints(&rpc.PeersRequest{Peers: []rpc.PeerHint{
		{Node: string(ct.Name(1)), Addresses: []netip.Addr{moved}},
		{Node: ct.NodeID(2).String(), Addresses: []netip.Addr{ct.Addr(2)}},
		{Node: string(ct.Name(4)), Addresses: []netip.Addr{moved}}, // itself
	}})
	if err != nil || len(r.Peers) != 2 {
		t.Fatalf("%+v, %v", r, err)
	}
	if _, err := n.TakeHints(&rpc.PeersRequest{Peers: []rpc.PeerHint{{Node: "nobody"}}}); cluster.CodeOf(err) != cluster.CodeNotFound {
		t.Errorf("a node that the roster does not have: %v", err)
	}
	if err := n.Hints().Prune(f.roster); err != nil {
		t.Fatal(err)
	}
	again := OpenHints(filepath.Dir(n.Hints().path), n.log)
	for _, h := range []*Hints{n.Hints(), again} {
		if !slices.Equal(h.Of(ct.NodeID(1)), []netip.Addr{moved}) || h.Of(ct.NodeID(2)) != nil {
			t.Errorf("%v", h.All())
		}
	}
}
