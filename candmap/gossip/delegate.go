package gossip

import (
	"errors"
	"fmt"
	"net/netip"

	"github.com/hashicorp/memberlist"

	"rolekey/candmap"
	"rolekey/cluster"
)

// delegate implements the callbacks of memberlist. Some callbacks run under memberlist's lock, so they
// must not call into memberlist, block, or do I/O.
type delegate struct{ *instance }

var (
	_ memberlist.Delegate      = delegate{}
	_ memberlist.EventDelegate = delegate{}
	_ memberlist.AliveDelegate = delegate{}
)

// NodeMeta implements memberlist.Delegate.
func (d delegate) NodeMeta(limit int) []byte {
	b := encodeMeta(d.g.cfg.Self, d.g.cfg.Holder.View().At())
	if len(b) > limit {
		return nil
	}
	return b
}

// NotifyMsg implements memberlist.Delegate.
func (d delegate) NotifyMsg(msg []byte) { d.g.receive(msg) }

// GetBroadcasts implements memberlist.Delegate. It returns nothing, because announcements are sent in
// packets of their own; see spread.go.
func (d delegate) GetBroadcasts(int, int) [][]byte { return nil }

// LocalState implements memberlist.Delegate. It returns the data for a push/pull
// exchange.
func (d delegate) LocalState(bool) []byte { return d.g.current() }

// MergeRemoteState implements memberlist.Delegate.
func (d delegate) MergeRemoteState(msg []byte, _ bool) { d.g.receive(msg) }

// NotifyJoin implements memberlist.EventDelegate.
func (d delegate) NotifyJoin(n *memberlist.Node) { d.members.set(n, StateAlive) }

// NotifyUpdate implements memberlist.EventDelegate.
func (d delegate) NotifyUpdate(n *memberlist.Node) { d.members.set(n, StateAlive) }

// NotifyLeave implements memberlist.EventDelegate.
func (d delegate) NotifyLeave(n *memberlist.Node) { d.members.set(n, StateGone) }

// NotifyAlive implements memberlist.AliveDelegate. It rejects a member whose UUID and address do not
// match the roster. Anybody with the gossip key can announce members. Without this check, they could
// fill this node's memory, or make this node send packets to machines outside the cluster.
//
// While this node has no roster, it admits up to maxMembers members at any address.
func (d delegate) NotifyAlive(n *memberlist.Node) error {
	v := d.g.cfg.Holder.View()
	err := d.admit(n, v.Roster)
	if err == nil {
		return nil
	}
	if mayBeListedLater(n, v) {
		d.g.count.unverified.Add(1)
		return fmt.Errorf("%w; %w", err, errRosterBehind)
	}
	d.g.count.strangers.Add(1)
	return err
}

// errRosterBehind is appended to the error for a rejected member if this node's roster may just be
// outdated. logWriter recognizes the suffix, and logs the line at debug level instead of as a warning.
var errRosterBehind = errors.New("a newer roster may list it")

// mayBeListedLater reports whether this node's roster may just be too old to list the member n, as when
// n has just joined or changed its address. The result is true if n claims to hold a newer map, or if
// this node's roster belongs to an earlier map than the current one. The result is always false if this
// node has no roster, or if n's name or metadata is malformed.
func mayBeListedLater(n *memberlist.Node, v *candmap.View) bool {
	id, err := cluster.ParseUUID(n.Name)
	if err != nil || v.Roster == nil {
		return false
	}
	shown, err := decodeMeta(id, n.Meta)
	return err == nil && (shown.Newer(v.At()) || !v.Complete())
}

func (d delegate) admit(n *memberlist.Node, roster *candmap.Roster) error {
	id, err := cluster.ParseUUID(n.Name)
	if err != nil {
		return fmt.Errorf("admit member: %w", err)
	}

	if id == d.g.cfg.Self {
		// Accept this node's own entry; memberlist itself detects a conflicting address.
		return nil
	}
	if roster == nil {
		return d.members.reserveEntry(id)
	}

	node := roster.Node(id)
	if node == nil {
		return fmt.Errorf("admit member: %s is not in the roster", id)
	}

	at := addrOf(n)
	for _, a := range node.Addresses {
		if netip.AddrPortFrom(a.Unmap(), node.Ports.Gossip) == at {
			return nil
		}
	}
	return fmt.Errorf("admit member: the roster does not list %s at %s", node.Name, at)
}

func addrOf(n *memberlist.Node) netip.AddrPort {
	a, _ := netip.AddrFromSlice(n.Addr) // a is the zero Addr if n.Addr is not a valid IP address
	return netip.AddrPortFrom(a.Unmap(), n.Port)
}
