package mapsync

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/candmap/gossip"
	"rolekey/cluster"
	"rolekey/internal/report/pending"
	"rolekey/internal/task"
	"rolekey/rpc"
)

// The roster lists the digests of the gossip keys. A node accepts messages with all of
// these keys and sends with the first one. It requests missing keys from the master, and
// drops all others. So while a key is being replaced, all nodes accept both keys.
//
// Below feature level 3 the roster lists no keys. A node then requests a new key when
// another node was removed, and accepts the old key for a while longer.

// Timing of the attempts to fetch a gossip key from the master.
const (
	rekeyFirst = 100 * time.Millisecond // initial retry delay, which doubles up to rekeyMax
	rekeyMax   = time.Minute

	// rekeySpread, multiplied by the number of nodes, is the period over which the nodes spread their
	// requests for a new gossip key.
	rekeySpread = 3 * time.Millisecond

	// If the roster lists no gossip keys, a node makes up to rekeyTries attempts to fetch a new key,
	// and then still accepts the old one for rekeyOverlap.
	rekeyTries   = 6
	rekeyOverlap = 30 * time.Second
)

// openGossip loads the gossip keys and creates f.gossip. Gossip brings beacons to nodes that the
// master's deliveries miss. A beacon for a newer map makes this node fetch that map.
func (f *Feed) openGossip() error {
	keys, err := readKeys(f.cfg.KeyFile)
	if err != nil {
		return err
	}

	c := f.cfg.Gossip
	switch {
	case c.BindAddr.IsValid():
	case c.AdvertiseAddr.Is4():
		c.BindAddr = netip.IPv4Unspecified()
	default:
		c.BindAddr = netip.IPv6Unspecified()
	}

	c.Self = f.cfg.Self
	c.Key = keys[0]
	c.Holder = f.cfg.Keeper
	c.Log = f.log.Named("gossip")
	c.OnNews = func(candmap.Envelope) { f.onGossipBeacon() }
	c.OnUnverified = f.announcements.noteVersion
	c.OnUnknownKey = f.noteUnknownKey
	if f.gossip, err = gossip.New(c); err != nil {
		return err
	}

	f.ring.path = f.cfg.KeyFile
	f.ring.gossip = f.gossip
	f.ring.wanted = f.wantedKeys
	f.ring.held.Store(&keys)

	if len(keys) > 1 {
		return f.gossip.Rekey(keys[0], keys[1:]...)
	}
	return nil
}

// Members returns the cluster's nodes as the gossip protocol sees them.
func (f *Feed) Members() []gossip.Member { return f.gossip.Members() }

// ListPending returns the unfinished gossip work: an item if this node's gossip keys differ from the
// roster's, and one for each online node that gossip does not see as alive.
func (f *Feed) ListPending() []pending.Work {
	wanted := f.wantedKeys()
	roster := f.cfg.Keeper.View().Roster
	list := pending.ReportIf(wanted != nil && !slices.Equal(wanted, f.ring.listDigests()), pending.GossipKeys)
	if roster == nil {
		return list
	}

	alive := map[cluster.NodeID]bool{f.cfg.Self: true}
	for _, m := range f.Members() {
		alive[m.Node] = alive[m.Node] || m.State == gossip.StateAlive
	}

	for _, n := range roster.Nodes() {
		if !alive[n.UUID] && !n.Flags.Offline {
			list = append(list, pending.Report(pending.Gossip, n.Name, "it has not answered gossip")...)
		}
	}
	return list
}

// GossipStats returns the counters of the gossip protocol.
func (f *Feed) GossipStats() gossip.Stats { return f.gossip.Stats() }

// GossipKeys returns the digests of the gossip keys. This node sends with the first one.
func (f *Feed) GossipKeys() []cluster.Digest { return f.ring.listDigests() }

// KeepGossipKeys updates this node's gossip keys from r. The master includes them in every reply to a
// certificate request. If the roster lists gossip keys, only those are adopted.
func (f *Feed) KeepGossipKeys(r *rpc.CertificateReply) error {
	return f.ring.selectKeys(r.Gossip, r.GossipKeys)
}

// wantedKeys returns the digests of the gossip keys that the roster lists, or nil if it lists none.
func (f *Feed) wantedKeys() []cluster.Digest {
	v := f.cfg.Keeper.View()
	if v.Roster == nil || v.Roster.Settings() == nil {
		return nil
	}
	return v.Roster.Settings().Gossip
}

var rekeyBackoff = task.Backoff{First: rekeyFirst, Max: rekeyMax}

// followKeys keeps this node's gossip keys in line with the roster, fetching and dropping keys as
// needed, until ctx is done.
func (f *Feed) followKeys(ctx context.Context) error {
	wait := rekeyFirst
	for {
		news := f.cfg.Changes.Wait()
		again, err := f.updateGossipKeys(ctx)
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case err != nil || again:
			f.log.Debug("the gossip keys do not match the roster yet", zap.Error(err))
			if err := task.Pause(ctx, task.Jitter(wait), news); err != nil {
				return err
			}
			wait = rekeyBackoff.Next(wait)
			continue
		}

		wait = rekeyFirst
		select {
		case <-news:
		case <-f.nodeGone:
			if f.wantedKeys() == nil {
				err = f.rekeyAfterRemoval(ctx)
			}
		case <-ctx.Done():
			err = context.Cause(ctx)
		}
		if err != nil {
			return err
		}
	}
}

// updateGossipKeys makes one attempt to match this node's gossip keys to the roster, and fetches
// missing keys from the master. again is true if a key is still missing.
func (f *Feed) updateGossipKeys(ctx context.Context) (again bool, err error) {
	wanted, have := f.wantedKeys(), f.ring.listDigests()
	if wanted == nil || slices.Equal(wanted, have) {
		return false, nil
	}
	if !f.lacksGossipKey() {
		return false, f.ring.selectKeys(nil, nil)
	}

	if err := task.Pause(ctx, rand.N(f.computeRekeySpread()), nil); err != nil {
		return false, err
	}
	if err := f.askKeys(ctx); err != nil {
		return false, err
	}
	return !slices.Equal(f.wantedKeys(), f.ring.listDigests()), nil
}

func (f *Feed) lacksGossipKey() bool {
	have := f.ring.listDigests()
	return slices.ContainsFunc(f.wantedKeys(), func(d cluster.Digest) bool { return !slices.Contains(have, d) })
}

// computeRekeySpread returns the period over which nodes spread their requests for a gossip key. It
// must not be called while this node has no roster.
func (f *Feed) computeRekeySpread() time.Duration {
	return rekeySpread * time.Duration(max(1, len(f.cfg.Keeper.View().Roster.Nodes())))
}

// askKeys fetches the gossip keys from the master. It sends an empty certificate request, because every
// reply to such a request includes the keys.
func (f *Feed) askKeys(ctx context.Context) error {
	v := f.cfg.Keeper.View()
	if v.Map == nil || v.Map.Master.IsZero() {
		return errors.New("no master is known")
	}
	var reply rpc.CertificateReply
	to := rpc.Target{Node: v.Map.Master, Daemon: rpc.Masterd}
	if err := f.cfg.Client.Call(ctx, to, rpc.MethodCertificate, "", rpc.CertificateRequest{}, &reply); err != nil {
		return err
	}
	return f.KeepGossipKeys(&reply)
}

// Revoked is called with the previous and the new view (map and roster) after each change. If a node
// was removed or the cluster was recovered, an outsider may know the gossip key. Revoked then notifies
// the loop that updates that key. If the new view skips a map version, Revoked also schedules a check
// for a fork in the map history.
func (f *Feed) Revoked(old, next *candmap.View) {
	f.noteSkip(old.Map, next.Map)
	recovered := old.Map != nil && next.Map != nil && next.Map.Epoch > old.Map.Epoch
	if recovered || lostNode(old.Roster, next.Roster) {
		task.Poke(f.nodeGone)
	}
}

// lostNode reports whether a node of the old roster is not in the new one.
func lostNode(old, next *candmap.Roster) bool {
	if old == nil || next == nil || old == next {
		return false
	}
	return slices.ContainsFunc(old.Nodes(), func(n candmap.RosterNode) bool { return next.Node(n.UUID) == nil })
}

// rekeyAfterRemoval fetches the new gossip key that the master generates after removing a node, and
// drops the old key after rekeyOverlap. If all attempts fail, the key arrives with the next
// certificate. That delay is safe, because the gossip key grants no access.
func (f *Feed) rekeyAfterRemoval(ctx context.Context) error {
	before := f.ring.listDigests()[0]
	for wait, tries := rekeyFirst, 0; tries < rekeyTries; wait, tries = rekeyBackoff.Next(wait), tries+1 {
		if err := task.Pause(ctx, task.Jitter(wait), nil); err != nil {
			return err
		}

		if err := f.askKeys(ctx); err != nil {
			f.log.Debug("cannot fetch the gossip key", zap.Error(err))
			continue
		}
		if f.ring.listDigests()[0] == before {
			continue
		}

		if err := task.Pause(ctx, rekeyOverlap, nil); err != nil {
			return err
		}
		if err := f.ring.dropOld(); err != nil {
			f.log.Warn("the old gossip key is still accepted", zap.Error(err))
		}
		break
	}
	return nil
}
