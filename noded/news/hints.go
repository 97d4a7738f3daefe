package news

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

// hintsByNode has the addresses that root gave. It is the content of the file.
type hintsByNode = map[cluster.NodeID][]netip.Addr

// hintsFile stores the hints. It exists only while there are any.
const hintsFile = "peers.json"

// Hints are addresses of other nodes that local root has entered. They are needed when
// all machines got new addresses: the map cannot contain these yet, because a new map
// needs voters that reach each other. A hint only tells where to connect; the node there
// is still authenticated by map and roster. A hint is dropped when the roster contains
// the address.
type Hints struct {
	path string

	mu   sync.Mutex
	said hintsByNode // copied on every change
}

// OpenHints reads the saved hints from a file in dir. It ignores a damaged file, because
// local root can enter the hints again.
func OpenHints(dir string, log *zap.Logger) *Hints {
	h := &Hints{path: filepath.Join(dir, hintsFile)}
	if _, err := atomicfile.ReadJSON(h.path, &h.said); err != nil {
		log.Warn("cannot read the addresses of other nodes; enter them again with noded peers", zap.Error(err))
		h.said = nil
	}
	return h
}

// All returns the hints. Do not modify the result.
func (h *Hints) All() hintsByNode {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.said
}

// Of returns the addresses that local root has entered for a node.
func (h *Hints) Of(id cluster.NodeID) []netip.Addr { return h.All()[id] }

// editHints applies edit to a copy of the hints and saves it.
func (h *Hints) editHints(edit func(hintsByNode)) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	next := maps.Clone(h.said)
	if next == nil {
		next = hintsByNode{}
	}
	edit(next)
	if maps.EqualFunc(next, h.said, slices.Equal[[]netip.Addr]) {
		return nil
	}
	if err := atomicfile.WriteJSON(h.path, next); err != nil {
		return fmt.Errorf("save the addresses of other nodes: %w", err)
	}
	h.said = next
	return nil
}

// Prune drops hints that the roster contains, and hints for nodes that it does not list.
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

// TakeHints saves the addresses that local root enters for other nodes, and returns all
// hints.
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
		if n.UUID != f.cfg.Self { // so that the same command works on all nodes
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

	f.cfg.Changed() // restarts the pulls and informs masterd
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
