package access

import (
	"slices"

	"rolekey/internal/readiness"
	"rolekey/internal/remaining"
	"rolekey/rpc"
)

// The master learns of root's hand-written lines from access reports, but also from the requests of
// verify, "admin add" and "admin found", and from acknowledgements. Each of these can put a line on
// the list. Only a report takes it off, because only a report shows the connections that it has opened.

// LimitKeyFiles bounds a node's list of root's key files, for [Node.KeyFiles].
func LimitKeyFiles(reply rpc.RootKeysReply) *rpc.RootKeysReply {
	reply.Private = nil
	reply.Shared = nil
	return new(limitReport(rpc.AccessReport{RootKeys: reply}).RootKeys)
}

// listKeyFiles returns what the node has said about root's key files: first in its last report, and then
// in a later answer. The second item omits the lines that the first one has.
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

// listUnmanagedLines returns the lines of listKeyFiles.
func (n Node) listUnmanagedLines() (lines []rpc.RootKey) {
	for _, files := range n.listKeyFiles() {
		lines = append(lines, files.Keys...)
	}
	return lines
}

// findSourceID returns the cause for the other sources of keys in listKeyFiles, or "" if there are none.
func (n Node) findSourceID() string {
	switch {
	case n.Report != nil && n.Report.RootKeys.OtherKeys:
		return identifySources(&n.Report.RootKeys)
	case n.KeyFiles != nil && n.KeyFiles.OtherKeys:
		return identifySources(n.KeyFiles)
	}
	return ""
}

// checkAcknowledgedLines lists the revoked keys that a silent node had in hand-written lines without
// restrictions. A node names these keys in each acknowledgement, because they may be emergency keys.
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
