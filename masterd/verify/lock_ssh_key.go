package verify

import (
	"slices"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// checkSSHKeyInMemory reports an error if candidate n has a valid SSH key in a file although autolock
// is on. Autolock does not encrypt that file. Releases up to 0.8.0 wrote it if SSH management was
// turned on after autolock.
func (c *check) checkSSHKeyInMemory(n *state.Node) {
	if len(n.Keys.SSH) == 0 || slices.Contains(c.s.Lock.Exposed, n.UUID) { // checkLocks reports an exposed disk
		return
	}

	const text = "Root's SSH key is readable on its disk, although autolock is on"
	isValidFile := func(k rpc.HeldSSHKey) bool {
		return k.Storage == cluster.StorageFile && slices.ContainsFunc(n.Keys.SSH, k.Key.Equal)
	}

	switch {
	case c.s.Params.SSH().Storage != cluster.StorageAgent:
		c.reportNode(n, wire.CodeNodeKey, text).setCheck(state.CheckCluster).
			setRemedies(RepairLock, repairRemedy, runInCluster("gnt-cluster modify --autolock=yes").WithCondition("or"))
	case slices.ContainsFunc(c.answers[n.UUID].HeldKeys, isValidFile): // the replacement of the keys failed
		c.reportNode(n, wire.CodeNodeKey, text).setRemedies(RepairNone, runInCluster("gnt-cluster renew-crypto --new-ssh-keys"))
	}
}
