package leader

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/buildinfo"
	"rolekey/internal/report/audit"
	"rolekey/internal/report/textform"
	"rolekey/internal/slack"
	"rolekey/masterd/access"
	"rolekey/masterd/engine"
	"rolekey/masterd/jobs"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/masterd/verify"
	"rolekey/pki"
	"rolekey/rpc"
)

// worker adapts a Leader to engine.Master, the interface that jobs use. It has no state of its own. Calls
// to a single node go to the embedded Nodes, unless a method of worker overrides them.
type worker struct {
	Nodes
	l *Leader
}

// State implements engine.Master.
func (w worker) State() *state.State { return w.l.cfg.Raft.State() }

// Watch implements engine.Master.
func (w worker) Watch() <-chan struct{} { return w.l.cfg.Raft.Watch() }

// Now implements engine.Master.
func (w worker) Now() time.Time { return w.l.now() }

// Change implements engine.Master.
func (w worker) Change(ctx context.Context, kind string, body any, actor, request string) (engine.Propagation, error) {
	_, o, err := w.l.Change(ctx, kind, body, state.Meta{Actor: actor, RequestID: request})
	w.l.wakeReconciler()
	return w.summarizeOutcome(o), err
}

// deliverNewest signs the committed maps that lack signatures, and passes the newest map to the given
// callback for sending.
func (w worker) deliverNewest(ctx context.Context, deliver func(delivery) Outcome) (Outcome, error) {
	published := w.l.getPublishedMap().At()
	d, err := w.l.signMaps(ctx, w.State().Head().Version)
	if err != nil {
		return Outcome{}, err
	}
	o := deliver(d)
	if isFirstDelivery := d.at != published; isFirstDelivery {
		w.l.announceIfMissed(o)
	}
	return o, nil
}

// Republish implements engine.Master.
func (w worker) Republish(ctx context.Context) (engine.Propagation, error) {
	o, err := w.deliverNewest(ctx, func(d delivery) Outcome { return w.l.push.deliverToAll(ctx, d, nil) })
	if err != nil {
		return engine.Propagation{}, err
	}
	return w.summarizeOutcome(o), nil
}

// Confirm implements engine.Master.
func (w worker) Confirm(ctx context.Context) (engine.Propagation, error) {
	o, err := w.deliverNewest(ctx, func(d delivery) Outcome { return w.l.push.deliverToUnconfirmed(ctx, d) })
	if err != nil {
		return engine.Propagation{}, err
	}
	return w.summarizeOutcome(o), nil
}

// ConfirmMap delivers the newest map to the nodes that have not confirmed it, and returns those
// that still have not.
func (l *Leader) ConfirmMap(ctx context.Context) ([]state.Unreachable, error) {
	propagation, err := worker{l.cfg.Nodes, l}.Confirm(ctx)
	return propagation.Unreachable, err
}

// Redistribute implements engine.Master.
func (w worker) Redistribute(ctx context.Context) (engine.Propagation, error) {
	o, err := w.deliverNewest(ctx, func(d delivery) Outcome {
		d.docs = w.State().Roster().DocList()
		return w.l.push.deliverToAll(ctx, d, nil)
	})
	if err != nil {
		return engine.Propagation{}, err
	}

	s := w.summarizeOutcome(o)
	for _, n := range w.State().SortedNodes() {
		for _, p := range textform.FormatAckProblems(o.acks[n.UUID].Faults) {
			s.Problems = append(s.Problems, string(n.Name)+": "+p)
		}
	}
	return s, nil
}

// Dismiss implements engine.Master by delivering the newest map to a removed node. The roster does not
// list that node any more, so its address and key come from the argument gone, which is the node's
// entry in the state before the removal.
func (w worker) Dismiss(ctx context.Context, gone *state.Node) error {
	if gone.Flags.Offline {
		return nil
	}

	bounded, cancel := slack.WithTimeout(ctx, pushTimeout)
	defer cancel()

	held := w.l.getPublishedMap()
	d := rpc.MapDelivery{Maps: append(w.l.cfg.Keeper.Chain(), held.Envelope), Docs: w.State().Roster().DocList()}
	to := makeTarget(gone, gone.Addresses[0])
	ack, err := w.PutMapAt(bounded, to, d)
	if err == nil && ack.Software != buildinfo.Version() {
		err = w.l.push.askRelease(ctx, to)
	}
	if cluster.CodeOf(err) == cluster.CodeTooOld {
		return cluster.Errorf(cluster.CodeTooOld,
			"node %s runs a release that is too old to confirm its removal; the other nodes refuse it. "+
				"Upgrade rolekey there before you run noded leave", gone.Name)
	}
	if err != nil {
		return cluster.Errorf(cluster.CodeUnavailable,
			"node %s was not told that it is removed; the other nodes refuse it: %v", gone.Name, err)
	}
	defer w.l.askRemovedForRootKeys(ctx, gone)

	if !gone.Flags.MasterCandidate {
		return nil
	}
	reply, err := w.KeyDestroyAt(ctx, to)
	if err == nil && len(reply.Problems) == 0 {
		w.l.noteErased(gone, held.At())
		w.l.storeConfirmations(ctx)
	}
	return jobs.KeyRemains(gone.Name, reply, err)
}

// Answers implements engine.Master. It checks that node is reachable by asking for its version, which a
// node reveals to any caller even if its map is old. It then delivers the newest map, without which the
// node might refuse the master's requests.
func (w worker) Answers(ctx context.Context, node cluster.NodeID) error {
	ctx, cancel := slack.WithTimeout(ctx, pushTimeout)
	defer cancel()

	v, err := w.VersionAt(ctx, rpc.Target{Node: node, Daemon: rpc.Noded})
	if err != nil {
		return err
	}
	if level := w.State().FeatureLevel; readLevel(v) < level {
		return cluster.Errorf(cluster.CodeUnsupportedFormat,
			"its noded, %.60s, knows feature level %d, and the cluster is at level %d", v.Software, readLevel(v), level).
			WithHint("upgrade rolekey on that node first")
	}

	w.l.push.redeliverMap(ctx, node, w.l.getPublishedMap().Envelope)
	w.l.Expect(node)
	return nil
}

// AnswersAt implements engine.Master. It checks that node is reachable at addr. The pinned key in the
// server's certificate proves that the answer comes from that node.
func (w worker) AnswersAt(ctx context.Context, node cluster.NodeID, addr netip.Addr) error {
	n := w.State().Node(node)
	if n == nil {
		return cluster.Errorf(cluster.CodeNotFound, "node %s is not in the cluster", node)
	}
	ctx, cancel := slack.WithTimeout(ctx, pushTimeout)
	defer cancel()
	_, err := w.VersionAt(ctx, makeTarget(n, addr))
	if err == nil {
		w.l.Expect(node)
	}
	return err
}

// makeTarget returns the target for a node's noded at an address that the roster may not list. The
// server must show one of the node's pinned keys.
func makeTarget(n *state.Node, addr netip.Addr) rpc.Target {
	return rpc.Target{Addr: netip.AddrPortFrom(addr, n.Ports.Noded), Expect: func(cs tls.ConnectionState) error {
		isPinned := len(cs.PeerCertificates) == 1 && slices.Contains(n.Server, pki.PinOf(cs.PeerCertificates[0]))
		if !isPinned {
			return fmt.Errorf("another server than node %s answers at %s", n.Name, addr)
		}
		return nil
	}}
}

// repairTimeout bounds how long a node may take to correct its files.
const repairTimeout = 15 * time.Second

// Repair implements engine.Master.
func (w worker) Repair(ctx context.Context, node cluster.NodeID) (rpc.RepairReply, error) {
	ctx, cancel := context.WithTimeout(ctx, repairTimeout)
	defer cancel()
	return w.Nodes.Repair(ctx, node)
}

// Inspect implements engine.Master.
func (w worker) Inspect(ctx context.Context, node cluster.NodeID) (rpc.NodeState, error) {
	return w.Nodes.State(ctx, node)
}

// Verify implements engine.Master.
func (w worker) Verify(ctx context.Context, op json.RawMessage, tell func(string)) (verify.Report, error) {
	view := func() (*state.State, *candmap.Verified) { return w.State(), w.l.getPublishedMap() }
	return verify.Run(ctx, verifier(w), view, op, w.Now, tell)
}

// Voting implements engine.Master.
func (w worker) Voting(ctx context.Context) roles.View { return w.l.probeVoters(ctx) }

// ListKeySources implements engine.Master. It uses the stored access reports, and does not contact any
// node.
func (w worker) ListKeySources() []cluster.Name { return access.ListKeySources(w.l.observeAccess()) }

// Audit implements engine.Master.
func (w worker) Audit(e audit.Event) { w.l.cfg.Audit.Write(e) }

// verifier adapts a Leader to the interfaces of package verify. It has the same fields as worker, so
// that the two types can be converted to each other.
type verifier struct {
	Nodes
	l *Leader
}

// Voting implements verify.Asker.
func (v verifier) Voting(ctx context.Context) roles.View { return v.l.probeVoters(ctx) }
