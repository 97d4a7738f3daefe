package mapsync

import (
	"fmt"
	"maps"
	"net/netip"
	"path/filepath"
	"slices"
	"sync"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/rpc"
)

// hintsByNode holds the addresses that the local administrator has entered for each node. It is also
// the JSON format of hintsFile.
type hintsByNode = map[cluster.NodeID][]netip.Addr

// hintsFile is the name of the file that stores the address hints. It is created with the first hint.
const hintsFile = "peers.json"

// Hints are addresses of other nodes that the local administrator has entered. They are needed when all
// machines have got new addresses: the map cannot contain these yet, because signing a new map requires
// voters that reach each other. A hint only says where to connect; the node there is still
// authenticated against the map and roster. A hint is dropped once the roster contains the address.
type Hints struct {
	path string

	mu     sync.Mutex
	byNode hintsByNode // current hints; replaced on each change, never modified in place
}

// OpenHints reads the saved address hints from a file in dir. It logs and ignores a damaged file,
// because the administrator can enter the hints again.
func OpenHints(dir string, log *zap.Logger) *Hints {
	h := &Hints{path: filepath.Join(dir, hintsFile)}
	if _, err := atomicfile.ReadJSON(h.path, &h.byNode); err != nil {
		log.Warn("cannot read the addresses of other nodes; enter them again with noded peers", zap.Error(err))
		h.byNode = nil
	}
	return h
}

// All returns the address hints for all nodes. The caller must not modify the result.
func (h *Hints) All() hintsByNode {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.byNode
}

// Of returns the addresses that the local administrator has entered for the node id.
func (h *Hints) Of(id cluster.NodeID) []netip.Addr { return h.All()[id] }

// editHints applies edit to a copy of the hints and saves it.
func (h *Hints) editHints(edit func(hintsByNode)) error {
	h.mu.Lock()
	defer h.mu.Unlock()

	next := maps.Clone(h.byNode)
	if next == nil {
		next = hintsByNode{}
	}
	edit(next)
	if maps.EqualFunc(next, h.byNode, slices.Equal[[]netip.Addr]) {
		return nil
	}

	if err := atomicfile.WriteJSON(h.path, next); err != nil {
		return fmt.Errorf("save the addresses of other nodes: %w", err)
	}
	h.byNode = next
	return nil
}

// Prune drops the hints that are obsolete: those whose addresses are all in the roster r, and those for
// nodes that r does not list.
func (h *Hints) Prune(r *candmap.Roster) error {
	if r == nil || len(h.All()) == 0 {
		return nil
	}
	return h.editHints(func(said hintsByNode) {
		maps.DeleteFunc(said, func(id cluster.NodeID, addrs []netip.Addr) bool {
			n := r.Node(id)
			return n == nil || !slices.ContainsFunc(addrs, func(a netip.Addr) bool { return !slices.Contains(n.Addresses, a) })
		})
	})
}

// TakeHints saves the addresses that the local administrator has entered for other nodes, and returns
// all hints.
func (f *Feed) TakeHints(r *rpc.PeersRequest) (rpc.PeersReply, error) {
	roster := f.cfg.Keeper.View().Roster
	if roster == nil {
		return rpc.PeersReply{}, cluster.Errorf(cluster.CodeNoMap, "this node holds no roster, and so knows no other node")
	}

	said := hintsByNode{}
	for _, p := range r.Peers {
		n := roster.Find(p.Node)
		if n == nil {
			return rpc.PeersReply{}, cluster.Errorf(cluster.CodeNotFound, "the roster that this node holds has no node %.64s", p.Node).
				WithHint("name nodes as they were when this node heard of the cluster last, or by UUID")
		}
		// Silently ignore this node's own entry, so that the same command can be run on all nodes.
		if n.UUID != f.cfg.Self {
			said[n.UUID] = p.Addresses
		}
	}

	err := f.cfg.Hints.editHints(func(all hintsByNode) {
		if r.Clear {
			clear(all)
		}
		maps.Copy(all, said)
	})
	if err != nil {
		return rpc.PeersReply{}, err
	}

	f.cfg.Changed() // retry fetching maps, and notify masterd of the new addresses
	return peersReply(roster, f.cfg.Hints.All()), nil
}

func peersReply(roster *candmap.Roster, said hintsByNode) rpc.PeersReply {
	reply := rpc.PeersReply{Peers: []rpc.PeerHint{}}
	for _, n := range roster.Nodes() {
		if addrs := said[n.UUID]; len(addrs) > 0 {
			reply.Peers = append(reply.Peers, rpc.PeerHint{Node: string(n.Name), Addresses: addrs})
		}
	}
	return reply
}
