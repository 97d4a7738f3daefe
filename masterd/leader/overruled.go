package leader

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/internal/task"
	"rolekey/masterd/state"
	"rolekey/masterd/verify"
	"rolekey/rpc"
)

// overruled holds the overruled map that each node has reported. A cluster may be recovered from data
// that lacks the latest maps. The recovery then replaces these maps without taking them into account,
// and they are called overruled.
type overruled map[cluster.NodeID]*rpc.Overruled

// recallOverruled returns the overruled maps that the nodes reported in their last acknowledgements. A
// map is overruled if it was unknown to a recovery of the cluster and was replaced by that recovery.
func (l *Leader) recallOverruled(st *state.State) overruled {
	all := overruled{}
	if st.Head().Version.Epoch == 1 {
		return all // epoch 1 means that the cluster was never recovered
	}
	for id := range st.Nodes {
		if o := l.push.contacts.getContact(id).Ack.Overruled; o != nil {
			all[id] = o
		}
	}
	return all
}

// auditOverruled writes each newly reported overruled map to the audit log.
func (l *Leader) auditOverruled(context.Context) {
	st := l.cfg.Raft.State()
	all := l.recallOverruled(st)
	if len(all) == 0 {
		return
	}

	for _, n := range st.SortedNodes() {
		o := all[n.UUID]
		if o == nil || l.overruledAudited[n.UUID] == o.Hash {
			continue
		}

		if l.overruledAudited == nil {
			l.overruledAudited = map[cluster.NodeID]cluster.Digest{}
		}
		l.overruledAudited[n.UUID] = o.Hash
		l.cfg.Audit.Write(audit.Event{Act: audit.MapOverruled, Target: string(n.Name), Before: o.Values()})
	}
}

// blocksPromotion reports whether, after a recovery of the cluster, the promotion of node id must be
// left to an administrator. o holds the maps that nodes have reported as unknown to the recovery. The
// result is true if node id reported such a map, or is missing from the candidates of any such map. By
// fabricating a map, a node can only prevent promotions, including its own.
func (o overruled) blocksPromotion(id cluster.NodeID) bool {
	if o[id] != nil {
		return true
	}

	for _, knew := range o {
		listed := false
		for _, c := range knew.Candidates {
			listed = listed || c.UUID == id
		}
		if !listed {
			return true
		}
	}
	return false
}

// describeOverruled returns warnings for a job's log. In acks, a node may report that its previous map
// was unknown to a recovery of the cluster, and was replaced. There is one warning for each distinct
// map, with the nodes that held the map.
func describeOverruled(st *state.State, acks map[cluster.NodeID]rpc.MapAck) []string {
	names := map[cluster.Digest][]string{}
	what := map[cluster.Digest]*rpc.Overruled{}
	order := []cluster.Digest{}
	for _, n := range st.SortedNodes() {
		o := acks[n.UUID].Overruled
		if o == nil {
			continue
		}

		if what[o.Hash] == nil {
			what[o.Hash] = o
			order = append(order, o.Hash)
		}
		names[o.Hash] = append(names[o.Hash], string(n.Name))
	}

	var notes []string
	for _, h := range order {
		notes = append(notes, fmt.Sprintf("warning: %s %s", strings.Join(names[h], ", "), what[h]))
	}
	return notes
}

// overruledCollector asks each node once which map it held before the cluster was recovered. If that
// map is newer than the recovered data, the recovery may have undone revocations. The collector
// suspends the access that came back in this way.
type overruledCollector struct {
	*Leader
	failures map[cluster.NodeID]int // failed attempts to fetch each node's map; failing nodes are asked last
}

// collectOverruled asks the nodes which maps they held before the cluster was recovered, until all have
// answered. It runs separately from the reconciler, so that a slow node cannot delay the reconciler.
func (l *Leader) collectOverruled(ctx context.Context) error {
	h := overruledCollector{l, map[cluster.NodeID]int{}}
	for h.hasUnheard() {
		l.runEach(ctx, h.queryReturned)
		if err := task.Pause(ctx, reconcilePause, nil); err != nil {
			return err
		}
	}
	l.queryAllUnrecorded(ctx)
	// Nothing more can come up in this term, because another recovery would end the term.
	<-ctx.Done()
	return context.Cause(ctx)
}

func (h overruledCollector) hasUnheard() bool {
	st := h.cfg.Raft.State()
	return st.HasRecoveryRecord() && len(st.Recovered.Unheard) > 0
}

// queryReturned asks nodes which map they held before the recovery, and commits the results. It asks
// the nodes that have not reported this yet, but have already acknowledged a map of the current epoch.
func (h overruledCollector) queryReturned(ctx context.Context) {
	st := h.cfg.Raft.State()
	nodes := h.listReturned(st)
	claims := verify.FetchClaims(ctx, h.cfg.Nodes, st, nodes)

	var heard []cluster.NodeID
	for _, n := range nodes {
		claim, answered := claims[n.UUID]
		if !answered {
			continue
		}
		if claim.Version.IsZero() || slices.Contains(h.cfg.Raft.State().Recovered.Examined, claim.Hash) || h.examineClaim(ctx, n, claim) {
			heard = append(heard, n.UUID)
		}
	}

	if len(heard) > 0 {
		h.commitReport(ctx, state.OverruledReport{Heard: heard})
	}
}

func (h overruledCollector) listReturned(st *state.State) (nodes []*state.Node) {
	for id := range st.Recovered.Unheard {
		if h.followsEpoch(st, id) {
			nodes = append(nodes, st.Node(id))
		}
	}
	slices.SortFunc(nodes, func(a, b *state.Node) int {
		return cmp.Or(h.failures[a.UUID]-h.failures[b.UUID], cmp.Compare(a.Name, b.Name))
	})
	return nodes
}

// followsEpoch reports whether a node is reachable and has acknowledged a map of the current epoch,
// that is, one issued since the last recovery.
func (l *Leader) followsEpoch(st *state.State, id cluster.NodeID) bool {
	c := l.push.contacts.getContact(id)
	return c.Ack.Version.Epoch == st.Head().Version.Epoch && c.Failures == 0
}

// examineClaim fetches the map that n claims to have held before the cluster was recovered. That map
// shows which revocations the recovery has undone. examineClaim commits these findings, and reports
// whether it succeeded.
func (h overruledCollector) examineClaim(ctx context.Context, n *state.Node, claim rpc.OverruledClaim) bool {
	found, proven, err := verify.ExamineClaim(ctx, h.cfg.Nodes, h.cfg.Raft.State(), n, claim)
	if err != nil {
		h.failures[n.UUID]++
		h.cfg.Log.Warn("a node does not send the map that the recovery overruled", zap.String("node", string(n.Name)), zap.Error(err))
		return false
	}

	for ; len(found) > state.MaxReturnedAtOnce; found = found[state.MaxReturnedAtOnce:] {
		if !h.commitReport(ctx, state.OverruledReport{Found: found[:state.MaxReturnedAtOnce]}) {
			return false
		}
	}

	last := state.OverruledReport{Found: found}
	if proven {
		last.Examined = claim.Hash
	}
	return h.commitReport(ctx, last)
}

func (h overruledCollector) commitReport(ctx context.Context, r state.OverruledReport) bool {
	meta := state.Meta{Actor: selfActor, RequestID: rpc.NewRequestID()}
	r.Epoch = h.cfg.Raft.State().Recovered.Epoch
	_, _, err := h.Change(ctx, state.KindOverruled, r, meta)
	if err != nil && ctx.Err() == nil {
		h.cfg.Log.Warn("what nodes knew before the recovery is not recorded yet", zap.Error(err))
	}
	return err == nil
}
