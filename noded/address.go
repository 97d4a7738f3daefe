package noded

import (
	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/noded/masterip"
	"rolekey/rpc"
)

func (m *member) openAddress() error {
	var err error
	m.address, err = masterip.New(masterip.Config{
		Kernel:  m.cfg.Kernel,
		File:    m.file(addressFile),
		Look:    m.wantAddress,
		Log:     m.log.Named("address"),
		Tell:    m.auditAddress,
		APIPort: m.id.Ports.RAPI,
	})
	return err
}

func (m *member) auditAddress(a cluster.MasterAddress, held bool) {
	act := audit.AddressReleased
	if held {
		act = audit.AddressTaken
	}
	m.audit.Write(audit.Event{Act: act, Target: a.Address.String(), After: audit.Values{"netdev": a.Netdev}})
}

// wantAddress collects the facts from the map, the roster and the lease that decide whether this node
// should hold the cluster address (the master's extra IP address). A node with a stale map releases the
// address regardless of the cluster's policy, because another node may have become the master.
func (m *member) wantAddress() masterip.Want {
	v := m.keeper.View()
	left := m.keeper.Left()
	if left > 0 {
		m.hasBeenFresh.Store(true)
	}

	w := masterip.Want{Left: left, Heard: m.hasBeenFresh.Load()}
	if v.Map == nil || v.Roster == nil {
		return w
	}

	w.Master = !v.Map.Master.IsZero() && v.Map.Master == m.id.Node
	if s := v.Roster.Settings(); s != nil {
		w.Address = s.Address
	}
	return w
}

// stateOfAddress records in s whether this node holds the cluster address, and any problem with it, for
// "gnt-cluster verify".
func (m *member) stateOfAddress(s *rpc.NodeState) {
	if got := m.address.Status(); got.Address != nil {
		s.MasterAddress = &rpc.AddressState{
			Address: got.Address.Address.String(),
			Netdev:  got.Address.Netdev,
			Held:    got.Held,
			Problem: got.Problem,
		}
	}
}
