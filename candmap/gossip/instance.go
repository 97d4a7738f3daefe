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
	"rolekey/internal/wake"
)

// instance is one run of memberlist, from opening the sockets to closing them. Only the
// goroutine of its session changes the fields.
type instance struct {
	g         *Gossip
	list      *memberlist.Memberlist
	ring      *memberlist.Keyring
	transport *transport
	at        netip.AddrPort // the advertised address
	members   members
	work      sync.WaitGroup // running joins and updates

	joins   joins
	shown   cluster.Version // the map version in this node's metadata
	showing atomic.Bool     // an update of the metadata is running
	nextRun schedule
	alone   aloneness
}

// schedule holds the times of the next metadata update and the next report.
type schedule struct{ meta, report time.Time }

// open starts memberlist with these keys.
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
		_ = t.Shutdown() // it never fails
		return nil, fmt.Errorf("open gossip: %w", err)
	}
	inst.list = list
	t.start()
	wake.ShiftTicks() // memberlist has just started its tickers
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
	c.DNSConfigPath = "" // never read: only addresses are joined
	c.Logger = i.transport.log
	return c
}

// adopt switches to other keys. It returns false if it cannot, for example because a key
// must be dropped.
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

// close closes the sockets, which ends all running work, and waits for it.
func (i *instance) close() {
	if err := i.list.Shutdown(); err != nil {
		i.g.log.Warn("cannot shut gossip down", zap.Error(err))
	}
	i.work.Wait()
}

// tick maintains the membership. It does not wait for the network.
func (i *instance) tick() {
	now := time.Now()
	others := i.joinMissing(now)
	i.noteAlone(now, others)
	if now.After(i.nextRun.meta) {
		every := metaPause(i.g.alive())
		i.nextRun.meta = now.Add(every + jitter(every))
		i.showVersion()
	}
	if now.After(i.nextRun.report) {
		i.nextRun.report = now.Add(reportEvery)
		i.g.reportSuspicious()
	}
}

// metaPause returns the least time between two updates of a node's metadata. After each new
// map all nodes make one, and each of them passes it on several times. If these filled the
// packets, announcements would have to wait.
func metaPause(members int) time.Duration {
	return max(metaEvery, time.Duration(members)*metaShare)
}

// showVersion publishes the version of this node's map in its metadata. This is slow on
// purpose: all nodes get a new map at about the same time, and metadata takes space from
// announcements in packets.
func (i *instance) showVersion() {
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

// advertised returns the address to publish: the configured one, unless the roster lists
// other addresses, because other nodes then refuse this one.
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
