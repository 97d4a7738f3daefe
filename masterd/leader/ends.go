package leader

import (
	"time"

	"rolekey/internal/clocks"
	"rolekey/masterd/state"
)

// FindMargins returns what the nodes' clocks mean for the ends that this master states.
func (l *Leader) FindMargins() clocks.Margins {
	st, now, seen := l.cfg.Raft.State(), l.now(), &l.push.contacts.clocks
	lease := time.Duration(st.Params.LeaseSeconds) * time.Second
	var machines []*state.Node
	var recent []clocks.Reading
	for id, n := range st.Nodes {
		if id == st.Master {
			continue
		}
		machines = append(machines, n)
		if r, age, ok := seen.findReading(n, now); ok && age <= 2*lease {
			recent = append(recent, r)
		}
	}
	for _, m := range st.Revocations.Machines {
		machines = append(machines, &state.Node{UUID: m.Node, Name: m.Name})
	}
	margins := clocks.MakeMargins(recent, clocks.FindAllowance(st.FeatureLevel, lease))
	for _, n := range machines {
		if r, _, ok := seen.findReading(n, now); ok {
			margins.AddReading(n.UUID, r)
		}
	}
	return margins
}

// stateEnds replaces a node's expiries with the ends that can be promised.
func stateEnds(u *state.Unreachable, m clocks.Margin) {
	convert := func(expiry *time.Time) *time.Time {
		if expiry == nil || m.Doubt != "" {
			return nil
		}
		return stampTime(m.StateEnd(*expiry))
	}
	u.RPCUntil, u.SSHUntil, u.EndUnknown = convert(u.RPCUntil), convert(u.SSHUntil), m.Doubt
}
