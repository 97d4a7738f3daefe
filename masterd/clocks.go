package masterd

import (
	"context"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/consensus"
	"rolekey/masterd/internal/voterclocks"
	"rolekey/masterd/state"
)

// clocksLimit bounds the question what the voters' clocks show. It may need new connections.
const clocksLimit = 1500 * time.Millisecond

// readClocks asks whether the voters agree with the clock of a node that is, or wants to be, the master.
func (m *candidate) readClocks(ctx context.Context, master cluster.NodeID) voterclocks.Survey {
	st := m.node.State()
	held := m.keeper.View().Map
	if !st.Founded() || held == nil || held.At().Newer(st.Head().Version) {
		return voterclocks.Survey{} // an old state may have another allowance
	}
	r := voterclocks.Reader{Nodes: calls{m}, Self: m.self.UUID, Now: m.d.cfg.Now, State: st, Limit: clocksLimit}
	return r.ReadClocks(ctx, master, held.Map, st.HeadMap())
}

// CheckOffice is Ready, but may ask other nodes for the reason of a refusal.
func (d *Daemon) CheckOffice(ctx context.Context) error {
	m, err := d.running()
	if err != nil {
		return err
	}
	return m.checkOffice(ctx)
}

// checkOffice is Ready for an administrator's request. If the clocks keep every voter from working as
// master, it says that, and sends nobody to raft's leader.
func (m *candidate) checkOffice(ctx context.Context) error {
	if m.Ready() == nil {
		return nil
	}
	if err := m.checkClocks(ctx); err != nil {
		return err
	}
	return m.Ready()
}

// checkClocks refuses an administrator's change that the voters would not sign.
func (m *candidate) checkClocks(ctx context.Context) error {
	if l := m.office.holder(); l != nil {
		return l.CheckVoterClocks(ctx)
	}
	if leader, _, err := consensus.ParseServerID(m.node.Leader()); err == nil {
		if s := m.readClocks(ctx, leader); s.IsBlocked(leader) {
			return s.RefuseRequest()
		}
	}
	return nil
}

// checkSuccessorClock refuses a failover to a node for which the voters would not sign.
func (m *candidate) checkSuccessorClock(ctx context.Context, to *state.Node) error {
	if s := m.readClocks(ctx, to.UUID); s.IsRefused(to.UUID) {
		return cluster.Errorf(cluster.CodeConflict,
			"Node %s cannot become master, because no majority of the voters agrees with its clock: %s; nothing was changed",
			to.Name, s.Describe()).
			WithHint(voterclocks.SetHint)
	}
	return nil
}
