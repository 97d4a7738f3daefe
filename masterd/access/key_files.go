package access

import (
	"cmp"
	"fmt"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/input/pubkeys"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// checkUnmanagedLines records the revoked keys that the node has in authorized_keys lines which Rolekey
// did not write.
func (m *member) checkUnmanagedLines() {
	emergency := m.findRevokedEmergencyKeys()
	for _, line := range m.heard.listUnmanagedLines() {
		k := m.findSSHKey(sshkeys.Fingerprint(line.Key))
		admitsRevokedKey := k != nil && m.isLineInForce(m.node.UUID, line)
		if !admitsRevokedKey {
			continue
		}

		place := fmt.Sprintf("line %d of %s", line.Line, quote(line.File))
		f := describeKey(k, remaining.UnmanagedLine, remaining.SSHKey)
		f.setExpiry(line.Expires, m.Clocks.FindMargin(m.node.UUID))
		f.detail = fmt.Sprintf("the key %s is in %s, which Rolekey did not write", k.Fingerprint, place)
		f.brief = new(k.Fingerprint + " is in " + place)
		if line.ForcesCommand() {
			f.detail += ", for a forced command"
			f.brief = nil
		}

		remedy := m.adviseDeletion(k, line)
		canBeDisabled := line.Skipped == "" && !line.ForcesCommand()
		if canBeDisabled {
			remedy = cmp.Or(m.adviseOption(k, "--unmanaged-too"), remedy)
		}
		f.remedies = []finding.Remedy{remedy}
		if key := emergency[k.Holder]; key != "" {
			f.remedies = []finding.Remedy{
				finding.GiveAdvice("install another emergency key first, because by its comment " + key + " is one"),
				remedy.WithCondition("then, at the risk of disabling that emergency key"),
			}
		}

		m.add(f)
	}
}

// findRevokedEmergencyKeys finds the revoked keys that are labelled as emergency keys by a comment in
// the node's authorized_keys. It returns one fingerprint for each owner of such a key.
//
// The result is indexed by owner because --unmanaged-too disables all keys of an owner. So the advice
// for the owner's other keys must also warn about the emergency key.
func (m *member) findRevokedEmergencyKeys() map[remaining.Holder]string {
	found := map[remaining.Holder]string{}
	for _, line := range m.heard.listUnmanagedLines() {
		if !pubkeys.IsEmergencyComment(line.Comment) || !m.isLineInForce(m.node.UUID, line) {
			continue
		}
		if k := m.findSSHKey(sshkeys.Fingerprint(line.Key)); k != nil {
			found[k.Holder] = k.Fingerprint
		}
	}
	return found
}

// isLineInForce reports whether an authorized_keys line on node gives access: it has not expired, and
// its options do not merely refuse the login.
func (a *assessment) isLineInForce(node cluster.NodeID, line rpc.RootKey) bool {
	return !line.Refuses && !a.hasPassedOn(node, line.Expires)
}

// checkManagedLines records revoked keys that have reappeared in the authorized_keys lines that Rolekey
// manages, on a node that is unable to correct the file.
func (m *member) checkManagedLines() {
	for _, key := range m.heard.Report.Written {
		k := m.findSSHKey(sshkeys.Fingerprint(key))
		isOffMap := k != nil && k.ScheduledExpiry.IsZero() // a key that expires by --until is still in the map, so its line is expected
		mayWork := isOffMap && !m.hasPassedOn(m.node.UUID, k.Expires)
		isBack := mayWork && m.isJudgedByReport(k) && !m.heard.Enforces
		if isBack {
			m.addUnconfirmed(k, false)
		}
	}
}

// checkSharedFiles examines the authorized_keys files that this node shares with other nodes. It
// records each revoked key that one of the other nodes may write back into such a file.
func (m *member) checkSharedFiles() {
	for _, file := range m.heard.Report.RootKeys.Shared {
		for _, k := range m.keys {
			isOtherWriter := func(id cluster.NodeID) bool { return id != m.node.UUID && m.mayWriteKey(id, k) }
			i := slices.IndexFunc(file.Nodes, isOtherWriter)
			mayReturn := i >= 0 && m.findSSHKey(k.Fingerprint) == k
			if !mayReturn {
				continue
			}

			f := describeKey(k, remaining.SharedFile, remaining.SSHKey)
			other := cmp.Or(string(m.State.NameOf(file.Nodes[i])), "a machine outside the cluster")
			f.detail = fmt.Sprintf("%s also writes %s, and has not confirmed the revocation", other, quote(file.File))
			if m.State.GivesKey(file.Nodes[i], k.Fingerprint) {
				f.detail = fmt.Sprintf("%s also writes %s, and is in the person's scope", other, quote(file.File))
			} else {
				f.isAwaited = m.awaitsConfirmation(m.State.Node(file.Nodes[i]), k)
			}
			f.remedies = []finding.Remedy{
				finding.RunOnNode(m.node.Name, "noded check").WithCondition("for the steps to a key file of its own"),
			}
			m.add(f)
		}
	}
}

// mayWriteKey reports whether node id, which shares an authorized_keys file with another node, may
// write the revoked key k into that file.
func (a *assessment) mayWriteKey(id cluster.NodeID, k *state.RevokedKey) bool {
	n := a.State.Node(id)
	own := a.findKeyOn(id, k.Fingerprint)
	switch {
	case n == nil:
		return !a.hasPassedOn(id, k.Expires)
	case own == nil: // the key is revoked on other nodes only
		return a.State.GivesKey(id, k.Fingerprint)
	}
	return a.hadKey(id, own) && !a.describeMember(n).hasEnforced(own)
}
