package access

import (
	"slices"

	"rolekey/internal/readiness"
	"rolekey/internal/remaining"
	"rolekey/rpc"
)

// The master learns about hand-written lines in root's authorized_keys from access reports, but also
// from its queries for verify, "admin add" and "admin found", and from map acknowledgements. Any of
// these sources can put a line on the list of remaining access. Only an access report can take it off
// again, because only a report also shows the connections that were opened through the line.

// LimitKeyFiles applies the size limits of an access report to a node's reply about root's
// authorized_keys files, so that it can be kept in [Node.KeyFiles]. It drops the fields Private and
// Shared.
func LimitKeyFiles(reply rpc.RootKeysReply) *rpc.RootKeysReply {
	reply.Private = nil
	reply.Shared = nil
	return new(limitReport(rpc.AccessReport{RootKeys: reply}).RootKeys)
}

// listKeyFiles returns up to two descriptions of root's authorized_keys files on the node: the one in
// n.Report, and the more recent n.KeyFiles. Lines that are in the first are omitted from the second.
func (n Node) listKeyFiles() (list []*rpc.RootKeysReply) {
	var reported []rpc.RootKey
	if n.Report != nil {
		list = append(list, &n.Report.RootKeys)
		reported = n.Report.RootKeys.Keys
	}
	if n.KeyFiles == nil {
		return list
	}

	isReported := func(line rpc.RootKey) bool {
		return slices.ContainsFunc(reported, func(r rpc.RootKey) bool {
			return r.Key.Equal(line.Key) && r.File == line.File && slices.Equal(r.Options, line.Options)
		})
	}
	later := *n.KeyFiles
	later.Keys = slices.DeleteFunc(slices.Clone(later.Keys), isReported)
	return append(list, &later)
}

// listUnmanagedLines returns the node's known authorized_keys lines that Rolekey did not write, from
// both n.Report and n.KeyFiles.
func (n Node) listUnmanagedLines() (lines []rpc.RootKey) {
	for _, files := range n.listKeyFiles() {
		lines = append(lines, files.Keys...)
	}
	return lines
}

// findSourceID returns the ID for dismissing the additional sources of keys that the node's sshd uses,
// such as an AuthorizedKeysCommand. It returns "" if neither n.Report nor n.KeyFiles shows such a
// source.
func (n Node) findSourceID() string {
	switch {
	case n.Report != nil && n.Report.RootKeys.OtherKeys:
		return identifySources(&n.Report.RootKeys)
	case n.KeyFiles != nil && n.KeyFiles.OtherKeys:
		return identifySources(n.KeyFiles)
	}
	return ""
}

// checkAcknowledgedLines looks for revoked keys on a node that has stopped responding. It uses the
// node's last map acknowledgement, which includes a list of possible emergency keys. These are the keys
// in hand-written authorized_keys lines without restrictions. Revoked keys in that list are recorded as
// remaining access.
func (m *member) checkAcknowledgedLines() {
	keys := m.heard.Ack.Readiness.EmergencyKeys
	if keys == nil || m.heard.Answers {
		return
	}

	for _, fingerprint := range (*keys)[:min(len(*keys), readiness.MaxEmergencyKeys)] {
		k := m.findSSHKey(fingerprint)
		hasLine := func(f exposure) bool { return f.record == k && f.reason == remaining.UnmanagedLine }
		if k == nil || m.isJudgedByReport(k) || slices.ContainsFunc(m.exposures, hasLine) {
			continue
		}

		f := describeKey(k, remaining.UnmanagedLine, remaining.SSHKey)
		f.detail = "at the node's last answer, the key " + k.Fingerprint + " was in a line that Rolekey did not write"
		f.remedies = append(m.adviseContact(), m.adviseDeletion(k, rpc.RootKey{}).WithCondition("when the node is back"))
		m.add(f)
	}
}
