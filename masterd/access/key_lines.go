package access

import (
	"slices"

	"rolekey/internal/report/remaining"
	"rolekey/rpc"
)

// A revoked SSH key keeps working if somebody has added it to root's authorized_keys by hand. The
// master normally finds such lines in a node's access report, which lists key files and open
// connections. This file adds two further sources:
//
//   - The master reads the key files for the commands "verify", "admin add" and "admin found".
//   - A node lists some hand-added keys whenever it acknowledges a map.
//
// These two sources can reveal further lines, but never cancel a line that an access report has shown.
// The reason is that they do not list connections. A connection may still be open after its line was
// deleted.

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
// source. dismissed is the set of dismissed IDs.
func (n Node) findSourceID(dismissed map[string]bool) string {
	switch {
	case n.Report != nil && n.Report.RootKeys.OtherKeys:
		return identifySources(&n.Report.RootKeys, dismissed)
	case n.KeyFiles != nil && n.KeyFiles.OtherKeys:
		return identifySources(n.KeyFiles, dismissed)
	}
	return ""
}

// checkAcknowledgedLines looks for revoked keys on a node that has stopped responding. It uses the
// node's last map acknowledgement, which includes a list of possible emergency keys. These are the keys
// in hand-written authorized_keys lines without restrictions. Revoked keys in that list are recorded as
// remaining access.
func (m *member) checkAcknowledgedLines() {
	if m.heard.Answers {
		return
	}

	for _, fingerprint := range m.heard.Ack.Readiness.ListPossibleKeys() {
		k := m.findSSHKey(fingerprint)
		hasLine := func(f accessPath) bool { return f.record == k && f.reason == remaining.UnmanagedLine }
		if k == nil || m.isJudgedByReport(k) || slices.ContainsFunc(m.accessPaths, hasLine) {
			continue
		}

		f := describeKey(k, remaining.UnmanagedLine, remaining.SSHKey)
		f.detail = "at the node's last answer, the key " + k.Fingerprint + " was in a line that Rolekey did not write"
		f.remedies = append(m.adviseContact(), m.adviseDeletion(k, rpc.RootKey{}).WithCondition("when the node is back"))
		m.add(f)
	}
}
