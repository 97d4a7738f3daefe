package gossip

import (
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/task"
)

// instance is one run of memberlist, from opening the sockets to closing them. Only the goroutine that
// runs Gossip.session modifies its fields.
type instance struct {
	g         *Gossip
	list      *memberlist.Memberlist
	ring      *memberlist.Keyring
	transport *transport
	at        netip.AddrPort // the advertised address
	members   members
	work      sync.WaitGroup // goroutines that are joining a node or updating the metadata

	joins   joins
	shown   cluster.Version // the map version in this node's metadata
	showing atomic.Bool     // true while an update of the metadata is in progress
	nextRun schedule
	alone   contactLoss
}

// schedule holds when this node next updates its memberlist metadata, and when it next logs the counts
// of suspicious messages.
type schedule struct{ meta, report time.Time }

// open opens the sockets and starts memberlist with the given encryption keys.
func open(g *Gossip, keys [][]byte) (*instance, error) {
	ring, err := memberlist.NewKeyring(keys, keys[0])
	if err != nil {
		return nil, fmt.Errorf("open gossip: %w", err)
	}

	at := g.advertised()
	t, err := listen(g, at, ring)
	if err != nil {
		return nil, fmt.Errorf("open gossip: %w", err)
	}

	inst := &instance{g: g, ring: ring, transport: t, at: at, joins: joins{}, shown: g.cfg.Holder.View().At()}
	inst.nextRun = schedule{meta: time.Now().Add(metaEvery), report: time.Now().Add(reportEvery)}
	inst.alone.since = time.Now()
	inst.members.init()

	list, err := memberlist.Create(inst.config())
	if err != nil {
		_ = t.Shutdown() // Shutdown always returns nil
		return nil, fmt.Errorf("open gossip: %w", err)
	}
	inst.list = list

	t.start()
	// Align the process's periodic wake-ups with the tickers that memberlist has just started.
	task.ShiftTicks()
	return inst, nil
}

func (i *instance) config() *memberlist.Config {
	d := delegate{i}
	c := memberlist.DefaultLANConfig()
	c.Name = i.g.cfg.Self.String()
	c.Transport = i.transport
	c.Label = label
	c.UDPBufferSize = packetSize
	c.BindAddr, c.BindPort = i.g.cfg.BindAddr.String(), int(i.g.cfg.Port)
	c.AdvertiseAddr, c.AdvertisePort = i.at.Addr().String(), int(i.at.Port())
	c.TCPTimeout = streamTimeout
	c.ProbeInterval, c.GossipInterval = probeEvery, gossipEvery

	c.GossipVerifyIncoming, c.GossipVerifyOutgoing = true, true
	// Nothing here is worth compressing, and the decompressor is attack surface.
	c.EnableCompression = false

	c.Keyring = i.ring
	c.Delegate = d
	c.Events = d
	c.Alive = d
	c.DNSConfigPath = "" // not needed, because peers are joined by IP address
	c.Logger = i.transport.log
	return c
}

// adopt switches the running memberlist to the given keys, and sends with the first. It returns false
// if that is not possible without a restart, for example because a key must be dropped.
func (i *instance) adopt(keys [][]byte) bool {
	for _, have := range i.ring.GetKeys() {
		if !containsBytes(keys, have) {
			return false
		}
	}
	for _, k := range keys {
		if err := i.ring.AddKey(k); err != nil {
			return false
		}
	}
	return i.ring.UseKey(keys[0]) == nil
}

// leave tells the other nodes that this node leaves.
func (i *instance) leave() {
	if err := i.list.Leave(leaveTimeout); err != nil {
		i.g.log.Info("cannot tell other nodes that this node leaves the gossip", zap.Error(err))
	}
}

// close shuts memberlist down and waits for the running joins and metadata updates, which end when the
// sockets are closed.
func (i *instance) close() {
	if err := i.list.Shutdown(); err != nil {
		i.g.log.Warn("cannot shut gossip down", zap.Error(err))
	}
	i.work.Wait()
}

// tick does the periodic work: it joins missing nodes and, when due, updates this node's metadata and
// logs suspicious traffic. It does not wait for the network.
func (i *instance) tick() {
	now := time.Now()
	others := i.joinMissing(now)
	i.logContactLoss(now, others)
	if now.After(i.nextRun.meta) {
		every := metaInterval(i.g.alive())
		i.nextRun.meta = now.Add(every + jitter(every))
		i.publishVersion()
	}
	if now.After(i.nextRun.report) {
		i.nextRun.report = now.Add(reportEvery)
		i.g.reportSuspicious()
	}
}

// metaInterval returns the minimum interval between two updates of a node's metadata, which grows with the
// number of members. After each new map, every node updates its metadata, and every node passes each
// update on several times. The interval keeps a node's traffic from growing with the cluster.
func metaInterval(members int) time.Duration {
	return max(metaEvery, time.Duration(members)*metaShare)
}

// publishVersion publishes the version of this node's map in its memberlist metadata, if the version has
// changed. It is deliberately called only at long intervals: all nodes get a new map at about the same
// time, and every node has to pass on the metadata of all others.
func (i *instance) publishVersion() {
	at := i.g.cfg.Holder.View().At()
	if at == i.shown || !i.showing.CompareAndSwap(false, true) {
		return
	}
	i.shown = at
	i.work.Go(func() {
		defer i.showing.Store(false)
		if err := i.list.UpdateNode(leaveTimeout); err != nil {
			i.g.log.Debug("version not shown yet", zap.Error(err))
		}
	})
}

// advertised returns the address that this node advertises to its peers, normally Config.AdvertiseAddr.
// Peers accept only addresses from this node's roster entry. So if the entry lacks the configured
// address, the entry's first address is used instead.
func (g *Gossip) advertised() netip.AddrPort {
	at := netip.AddrPortFrom(g.cfg.AdvertiseAddr, g.cfg.Port)
	v := g.cfg.Holder.View()
	if v == nil || v.Roster == nil {
		return at
	}
	n := v.Roster.Node(g.cfg.Self)
	if n == nil || slices.Contains(n.Addresses, at.Addr()) {
		return at
	}
	return netip.AddrPortFrom(n.Addresses[0].Unmap().WithZone(""), g.cfg.Port)
}
