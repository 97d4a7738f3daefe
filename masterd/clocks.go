package masterd

import (
	"context"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/consensus"
	"rolekey/masterd/stall"
	"rolekey/masterd/state"
)

// clocksLimit is the timeout for reading the voters' clocks. It allows for opening new connections.
const clocksLimit = 1500 * time.Millisecond

// readClocks reads the voters' clocks, to find out whether they agree with the clock of the given node.
// That node is the master, or wants to become the master.
func (m *candidate) readClocks(ctx context.Context, master cluster.NodeID) stall.ClockReadings {
	st := m.node.State()
	held := m.keeper.View().Map
	if !st.Founded() || held == nil || held.At().Newer(st.Head().Version) {
		// This node's state is outdated, so its limit on clock differences may be wrong.
		return stall.ClockReadings{}
	}
	r := stall.ClockReader{Nodes: calls{m}, Self: m.self.UUID, Now: m.d.cfg.Now, State: st, Limit: clocksLimit}
	return r.ReadClocks(ctx, master, held.Map, st.HeadMap())
}

// CheckIsMaster returns nil if this node is the master, and an error otherwise. Unlike Ready, it may
// query other nodes to make the error more precise.
func (d *Daemon) CheckIsMaster(ctx context.Context) error {
	m, err := d.running()
	if err != nil {
		return err
	}
	return m.checkIsMaster(ctx)
}

// checkIsMaster returns nil if this node is the master. Otherwise it normally returns the error of
// m.Ready, which refers the caller to raft's leader. But if clock differences keep every voter from
// working as master, the error reports these differences instead.
func (m *candidate) checkIsMaster(ctx context.Context) error {
	if m.Ready() == nil {
		return nil
	}
	if err := m.checkClocks(ctx); err != nil {
		return err
	}
	return m.Ready()
}

// checkClocks returns an error if the voters would refuse to sign a change because of clock
// differences.
func (m *candidate) checkClocks(ctx context.Context) error {
	if l := m.leadership.holder(); l != nil {
		return l.CheckVoterClocks(ctx)
	}
	if leader, _, err := consensus.ParseServerID(m.node.Leader()); err == nil {
		if s := m.readClocks(ctx, leader); s.IsBlocked(leader) {
			return s.RefuseRequest()
		}
	}
	return nil
}

// checkSuccessorClock returns an error if too few voters agree with the given node's clock. A failover
// to that node would be pointless, because its maps would not get enough signatures.
func (m *candidate) checkSuccessorClock(ctx context.Context, to *state.Node) error {
	if s := m.readClocks(ctx, to.UUID); s.IsRefused(to.UUID) {
		return cluster.Errorf(cluster.CodeConflict,
			"Node %s cannot become master, because no majority of the voters agrees with its clock: %s; nothing was changed",
			to.Name, s.Describe()).
			WithHint(stall.SetClockHint)
	}
	return nil
}
