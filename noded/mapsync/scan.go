package mapsync

import (
	"context"
	"fmt"
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/rpc"
)

// Limits on the concurrency, the time per node and the rounds of Feed.Scan.
const (
	scanAtOnce = 32
	scanEach   = 15 * time.Second
	scanRounds = 4 // a further round is needed when a newer roster adds nodes
)

// Scan asks every node of the roster for its map, and accepts each one that is newer
// and valid. So this node ends with the newest map of all nodes that answer. It asks each
// node once.
func (f *Feed) Scan(ctx context.Context) []rpc.RecoverNode {
	asked := map[cluster.NodeID]rpc.RecoverNode{}
	for range scanRounds {
		var unasked []candmap.RosterNode
		if r := f.cfg.Keeper.View().Roster; r != nil {
			for _, n := range r.Nodes() {
				if _, done := asked[n.UUID]; !done && n.UUID != f.cfg.Self {
					unasked = append(unasked, n)
				}
			}
		}
		if len(unasked) == 0 {
			break
		}

		for i, a := range f.askEach(ctx, unasked) {
			asked[unasked[i].UUID] = a
		}
	}

	return f.sortAnswers(asked)
}

func (f *Feed) askEach(ctx context.Context, nodes []candmap.RosterNode) []rpc.RecoverNode {
	return task.Map(nodes, scanAtOnce, func(n candmap.RosterNode) rpc.RecoverNode {
		ctx, cancel := context.WithTimeout(ctx, scanEach)
		defer cancel()
		a := rpc.RecoverNode{Name: n.Name}
		if err := f.askMap(ctx, n.UUID, &a); err != nil {
			a.Problem = err.Error()
		}
		return a
	})
}

// askMap asks another node for its map version, and stores the version in a.Version. If the other node
// has a newer map than this node, askMap fetches that map.
func (f *Feed) askMap(ctx context.Context, node cluster.NodeID, a *rpc.RecoverNode) error {
	var h rpc.HealthReply
	if err := f.callNoded(ctx, node, rpc.MethodHealth, "", &h); err != nil {
		return err
	}
	a.Version = h.Version

	for range searchPages {
		since := f.cfg.Keeper.View().At()
		if !h.Version.Newer(since) {
			break
		}

		var got rpc.MapPull
		if err := f.callNoded(ctx, node, rpc.MethodMapGet, since.String(), &got); err != nil {
			return err
		}

		// Skip the confirmation by other nodes: the local administrator wants the newest map, whichever
		// node has it.
		f.cfg.Keeper.Vouch()
		ack, err := f.cfg.Keeper.Deliver(ctx, got.Maps, nil)
		if err != nil && cluster.CodeOf(err) != cluster.CodeMapOlder {
			return fmt.Errorf("its map %s was refused: %w", h.Version, err)
		}

		f.pullDocs(ctx, node, ack)
		if !f.cfg.Keeper.View().At().Newer(since) {
			return fmt.Errorf("it claims to hold map %s, but does not send it", h.Version)
		}
	}

	if v := f.cfg.Keeper.View(); v.Map != nil && !v.Complete() {
		ack, err := f.cfg.Keeper.Deliver(ctx, nil, nil)
		if err == nil {
			f.pullDocs(ctx, node, ack)
		}
	}

	return nil
}

// sortAnswers sorts the answers by name, and adds the roles from the newest map.
func (f *Feed) sortAnswers(asked map[cluster.NodeID]rpc.RecoverNode) []rpc.RecoverNode {
	v := f.cfg.Keeper.View()
	list := []rpc.RecoverNode{}
	for id, a := range asked {
		a.UUID, a.Role = id, "removed"
		if n := rosterEntry(v, id); n != nil {
			a.Name = n.Name
			a.Role = n.Flags.Role(v.Map != nil && v.Map.Master == id).String()
		}
		if v.Map != nil {
			if c := v.Map.Candidate(id); c != nil {
				a.Voter = c.Voter
			}
		}
		list = append(list, a)
	}

	slices.SortFunc(list, func(a, b rpc.RecoverNode) int {
		if a.Name != b.Name {
			if a.Name < b.Name {
				return -1
			}
			return 1
		}
		return slices.Compare(a.UUID[:], b.UUID[:])
	})

	return list
}

func rosterEntry(v *candmap.View, id cluster.NodeID) *candmap.RosterNode {
	if v.Roster == nil {
		return nil
	}
	return v.Roster.Node(id)
}
