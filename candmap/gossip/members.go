package gossip

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"

	"github.com/hashicorp/memberlist"

	"rolekey/cluster"
)

// State is the state of a member according to gossip. Whoever has the gossip key can
// forge it.
type State string

// The states of a member.
const (
	StateAlive State = "alive" // the member is alive, or only suspected to be dead
	StateGone  State = "gone"  // the member left or stopped answering
)

// Member describes a gossip member as it reports itself. The data is not verified, so use it for
// display only.
type Member struct {
	Node    cluster.NodeID
	Name    cluster.Name // the node's name in the roster; empty if the roster lacks the node
	Addr    netip.AddrPort
	Version cluster.Version // version of the map that the node claims to hold
	State   State
}

// members is this package's own table of gossip members. memberlist's member list is not used, because
// its entries share memory with state that memberlist keeps modifying.
type members struct {
	mu    sync.Mutex
	table map[cluster.NodeID]Member
	alive int
}

func (m *members) init() { m.table = map[cluster.NodeID]Member{} }

// set records the state that memberlist reports for a node.
func (m *members) set(n *memberlist.Node, s State) {
	id, err := cluster.ParseUUID(n.Name)
	if err != nil {
		return // NotifyAlive has already rejected members whose name is not a UUID
	}
	version, _ := decodeMeta(id, n.Meta) // version is zero if the metadata cannot be decoded

	m.mu.Lock()
	defer m.mu.Unlock()

	if m.table[id].State == StateAlive {
		m.alive--
	}
	if s == StateAlive {
		m.alive++
	}
	m.table[id] = Member{Node: id, Addr: addrOf(n), Version: version, State: s}
}

// reserveEntry reserves an entry in the table for the given member, or returns an error if the table is
// full. It is called as soon as a member is admitted. Waiting until memberlist reports the member as
// alive would miss members that memberlist stores but never reports.
func (m *members) reserveEntry(id cluster.NodeID) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, known := m.table[id]; known {
		return nil
	}
	if len(m.table) >= maxMembers {
		return errors.New("admit member: too many members while this node has no roster")
	}
	m.table[id] = Member{Node: id, State: StateGone}
	return nil
}

func (m *members) isAlive(id cluster.NodeID) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.table[id].State == StateAlive
}

// list returns the members sorted by UUID. It first deletes each member in StateGone for which the
// callback returns false.
func (m *members) list(keep func(cluster.NodeID) bool) []Member {
	m.mu.Lock()
	defer m.mu.Unlock()
	all := make([]Member, 0, len(m.table))
	for id, member := range m.table {
		if member.State == StateGone && !keep(id) {
			delete(m.table, id)
			continue
		}
		all = append(all, member)
	}
	slices.SortFunc(all, func(a, b Member) int { return bytes.Compare(a.Node[:], b.Node[:]) })
	return all
}

// chooseAlive returns the addresses of up to n different live members other than self, chosen at
// random.
func (m *members) chooseAlive(n int, self cluster.NodeID) []netip.AddrPort {
	m.mu.Lock()
	defer m.mu.Unlock()

	// This is reservoir sampling: each of the members seen so far is equally likely to be in chosen.
	chosen := make([]netip.AddrPort, 0, n)
	seen := 0
	for id, member := range m.table {
		if id == self || member.State != StateAlive {
			continue
		}

		seen++
		if len(chosen) < n {
			chosen = append(chosen, member.Addr)
		} else if at := rand.N(seen); at < n {
			chosen[at] = member.Addr
		}
	}
	return chosen
}

func (m *members) countAlive() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.alive
}

// Members returns the known members, including this node, sorted by UUID. It is for
// display only.
func (g *Gossip) Members() []Member {
	inst := g.activeInstance.Load()
	if inst == nil {
		return nil
	}

	roster := g.cfg.Holder.View().Roster
	all := inst.members.list(func(id cluster.NodeID) bool { return roster == nil || roster.Node(id) != nil })
	for i := range all {
		if roster == nil {
			break
		}
		if node := roster.Node(all[i].Node); node != nil {
			all[i].Name = node.Name
		}
	}
	return all
}

// alive counts the members that seem alive, including this node.
func (g *Gossip) alive() int {
	inst := g.activeInstance.Load()
	if inst == nil {
		return 0
	}
	return inst.members.countAlive()
}
