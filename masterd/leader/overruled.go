package leader

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/audit"
	"rolekey/internal/task"
	"rolekey/masterd/state"
	"rolekey/masterd/verify"
	"rolekey/rpc"
)

// overruled has the maps that a recovery did not know and replaced, by the nodes that hold
// them.
type overruled map[cluster.NodeID]*rpc.Overruled

// recallOverruled collects them from the nodes' acknowledgements.
func (l *Leader) recallOverruled(st *state.State) overruled {
	all := overruled{}
	if st.Head().Version.Epoch == 1 {
		return all // there was no recovery
	}
	for id := range st.Nodes {
		if o := l.push.contacts.getContact(id).Ack.Overruled; o != nil {
			all[id] = o
		}
	}
	return all
}

// listOverruled is recallOverruled for the reconciler. It writes new ones to the audit log.
func (l *Leader) listOverruled(st *state.State) overruled {
	all := l.recallOverruled(st)
	if len(all) == 0 {
		return all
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
	return all
}

// blocksPromotion reports whether an administrator must decide if a node becomes a candidate again.
// That is so if it held an overruled map, or if an overruled map did not list it as a candidate. A
// node that invents such a map can only keep nodes from becoming candidates, itself included.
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

// describeOverruled returns one line for each overruled map that was held by a node which has
// confirmed a change. The log of the job shows them.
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

// overruledCollector asks each node once after a recovery which map it held, and suspends what a
// newer map had revoked.
type overruledCollector struct {
	*Leader
	failures map[cluster.NodeID]int // nodes that send no proof are asked last
}

// collectOverruled runs until all nodes are heard. It does not run in the reconciler, which a slow node
// must not delay.
func (l *Leader) collectOverruled(ctx context.Context) error {
	h := overruledCollector{l, map[cluster.NodeID]int{}}
	for h.hasUnheard() {
		l.runEach(ctx, h.queryReturned)
		if err := task.Pause(ctx, reconcilePause); err != nil {
			return err
		}
	}
	l.queryAllUnrecorded(ctx)
	<-ctx.Done() // another recovery ends this term
	return context.Cause(ctx)
}

func (h overruledCollector) hasUnheard() bool {
	st := h.cfg.Raft.State()
	return st.HasRecoveryRecord() && len(st.Recovered.Unheard) > 0
}

// queryReturned asks the nodes that have acknowledged a map of the present epoch.
func (h overruledCollector) queryReturned(ctx context.Context) {
	st := h.cfg.Raft.State()
	nodes := h.listReturned(st)
	claims := verify.FetchClaims(ctx, h.calls, st, nodes)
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

// followsEpoch reports whether a node answers, and has acknowledged a map of the present epoch.
func (l *Leader) followsEpoch(st *state.State, id cluster.NodeID) bool {
	c := l.push.contacts.getContact(id)
	return c.Ack.Version.Epoch == st.Head().Version.Epoch && c.Failures == 0
}

// examineClaim commits what follows from the map of one node, and reports whether it succeeded.
func (h overruledCollector) examineClaim(ctx context.Context, n *state.Node, claim rpc.OverruledClaim) bool {
	found, proven, err := verify.ExamineClaim(ctx, h.calls, h.cfg.Raft.State(), n, claim)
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
	before := h.cfg.Raft.State()
	meta := state.Meta{Actor: selfActor, RequestID: rpc.NewRequestID()}
	r.Epoch = before.Recovered.Epoch
	_, _, err := h.Change(ctx, state.KindOverruled, r, meta)
	h.auditReturned(before, h.cfg.Raft.State(), meta)
	if err != nil && ctx.Err() == nil {
		h.cfg.Log.Warn("what nodes knew before the recovery is not recorded yet", zap.Error(err))
	}
	return err == nil
}

// auditReturned writes one line for each piece of access that was found to have come back.
func (l *Leader) auditReturned(before, after *state.State, meta state.Meta) {
	describe := func(s *state.State, r *state.Returned) [2]string {
		return [2]string{string(r.Kind.Holder()) + " " + s.NameHolder(r), s.DescribeReturned(r)}
	}
	known := map[[2]string]bool{}
	for _, r := range before.ListReturned() {
		known[describe(before, &r)] = true
	}
	for _, r := range after.ListReturned() {
		if text := describe(after, &r); !known[text] {
			e := audit.Event{Act: audit.AccessReturned, Op: string(r.Kind), Target: text[0], After: audit.Values{"finding": text[1]}}
			if r.IsSuspended() {
				e.Act = audit.AccessSuspended
			}
			e.Caller = audit.Caller{Actor: meta.Actor, RequestID: meta.RequestID}
			l.cfg.Audit.Write(e)
		}
	}
}

// FetchOverruledClaim implements verify.OverruledAsker.
func (v verifier) FetchOverruledClaim(ctx context.Context, node cluster.NodeID) (rpc.OverruledClaim, error) {
	return v.l.calls.FetchOverruledClaim(ctx, node)
}

// FetchOverruledProof implements verify.OverruledAsker.
func (v verifier) FetchOverruledProof(ctx context.Context, node cluster.NodeID) (rpc.OverruledProof, error) {
	return v.l.calls.FetchOverruledProof(ctx, node)
}
