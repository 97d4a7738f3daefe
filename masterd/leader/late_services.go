package leader

import "rolekey/masterd/state"

// DescribeTrust implements engine.Backend.
func (w worker) DescribeTrust(n *state.Node, answers bool) state.Unreachable {
	c := w.l.Contact(n.UUID)
	if answers && w.hasConfirmed(n.UUID) {
		return state.Unreachable{Node: string(n.Name), RPCUntil: stampTime(c.At), SSHUntil: stampTime(c.At)}
	}

	st := w.State()
	records := st.ListRevocations()
	u := w.l.push.contacts.describeUnreachable(n, st.Params, w.l.now())
	extendSSHExpiry(&u, records.ListLongerLeases(c.Ack.Version))
	applyMargin(&u, w.l.FindMargins().FindMargin(n.UUID))
	return u
}
