package verify

import (
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// checkAddress checks that the master holds the cluster address (its extra IP address), and that no
// other node does.
func (c *check) checkAddress() {
	defer c.beginCheck(state.CheckAddress)()

	want := c.s.Params.MasterAddress
	if want == nil {
		return
	}

	c.writeSection("Verifying the cluster address")
	c.forEachAnswer(func(n *state.Node, a rpc.NodeState) {
		got := a.MasterAddress
		switch master := n.UUID == c.held.Master; {
		case got == nil && master:
			c.reportNode(n, wire.CodeNodeNet, "the master node does not know the cluster address %s yet", want.Address)
		case got == nil:
		case got.Problem != "":
			c.reportNode(n, wire.CodeNodeNet, "cluster address: %s", got.Problem).
				setCause("cannot manage the cluster address", got.Problem)
		case master && (!got.Held || got.Address != want.Address.String() || got.Netdev != want.Netdev):
			c.reportNode(n, wire.CodeNodeNet, "the master node does not have the cluster address %s on %s", want.Address, want.Netdev)
		case !master && got.Held:
			c.reportNode(n, wire.CodeNodeNet, "has the cluster address %s, although it is not the master", got.Address)
		}
	})
}
