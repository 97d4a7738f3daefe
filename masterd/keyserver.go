package masterd

import (
	"cmp"
	"context"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/candmap/clocks"
	"rolekey/cluster"
	"rolekey/masterd/opcode"
	"rolekey/masterd/ops"
	"rolekey/masterd/state"
)

// State implements keyserver.Master.
func (m *candidate) State() *state.State { return m.node.State() }

// clock returns the time that the keyserver uses to date certificates. On the master the time comes
// from Leader.Now, which also dates the replicated state. Leader.Now ignores a jump of the machine's
// clock until the voters agree with the new time.
func (m *candidate) clock() time.Time {
	if l := m.leadership.holder(); l != nil {
		return l.Now()
	}
	return m.d.cfg.Now()
}

// IsClockAgreed reports whether this node's clock can be trusted. If so, a certificate whose validity
// begins in the future must have been issued with a wrong date.
//
// The master compares its clock with the nodes' clocks. Any other candidate lacks these readings. It
// checks only that its clock is at most clocks.MaxAllowance behind the issue time of the newest map.
func (m *candidate) IsClockAgreed() bool {
	now := m.d.cfg.Now()
	if l := m.leadership.holder(); l != nil {
		return l.IsClockAgreed() && now.Sub(l.Now().Round(0)).Abs() <= clocks.MaxAllowance
	}
	v := m.view()
	return v != nil && v.Map != nil && v.Map.Issued.Sub(now) <= clocks.MaxAllowance
}

// Change implements keyserver.Master.
func (m *candidate) Change(ctx context.Context, kind string, body any, actor, request string) (state.Result, error) {
	l := m.leadership.holder()
	if l == nil {
		return state.Result{}, cmp.Or(m.Ready(), errJustElected)
	}
	result, err := runUnlessStalled(ctx, m, func(ctx context.Context) (state.Result, error) {
		result, _, err := l.Change(ctx, kind, body, state.Meta{Actor: actor, RequestID: request})
		return result, err
	})
	if cluster.CodeOf(err) == cluster.CodeInternal {
		m.log.Warn("a change was interrupted", zap.String("kind", kind), zap.String("request_id", request), zap.Error(err))
	}
	return result, err
}

// Added implements keyserver.Master.
func (m *candidate) Added(ctx context.Context, name cluster.Name, request string) error {
	op, err := ops.NodeAdd.Encode(ops.NodeRequest{Node: string(name)}, opcode.Options{})
	if err != nil {
		return err
	}
	if _, err = m.Change(ctx, state.KindJobSubmit, state.SubmitOp(op), "node "+string(name), request); err != nil {
		return err
	}

	l := m.leadership.holder()
	n := m.node.State().NodeByName(name)
	if l != nil && n != nil {
		// Make the master wait for the new node's answer when it publishes a map. The master may have
		// stopped waiting for this node, because the node did not answer while it was being set up.
		l.Expect(n.UUID)
	}
	return nil
}

// Chain implements keyserver.Master.
func (m *candidate) Chain(from cluster.Version) []candmap.Envelope { return m.keeper.Since(from) }

// Beacon implements keyserver.Master.
func (m *candidate) Beacon() (candmap.Envelope, bool) { return m.keeper.Beacon() }
