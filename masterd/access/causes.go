package access

import (
	"fmt"
	"slices"
	"strings"

	"rolekey/internal/report/remaining"
	"rolekey/rpc"
)

// The administrator can hide (dismiss) an entry in the list of remaining access by giving the entry's
// ID. That ID changes with each revocation, so the entry reappears after the next revocation.
//
// Some things need the administrator's judgement only once, though: a session, a source of keys, a
// removed machine, or a key in an account. These are called causes. Each cause has an ID of its own,
// which can be dismissed and stored in the state like the ID of an entry.

// causeKind is the prefix of the ID by which the administrator can dismiss a cause of remaining access,
// such as a session.
type causeKind string

const (
	causeSession causeKind = "session"
	causeSource  causeKind = "source"
	causeAccount causeKind = "account" // one revoked key in one account

	// IDs of these kinds are never shown. The dismissal of an entry stores them; see remaining.Entry.Parts.
	partPlace     causeKind = "place"     // a source of keys on one machine; must sort before partSourceKey
	partSourceKey causeKind = "sourcekey" // one revoked key in a source of keys
	partOfEntry   causeKind = "part"      // see assessment.markAsPart
)

// makeCauseID hashes parts into the ID by which a cause of remaining access can be dismissed. The
// hashed text must never change, because the state stores dismissed IDs.
func makeCauseID(kind causeKind, parts ...string) string {
	return string(kind) + "-" + remaining.ShortenToID(strings.Join(parts, "\x00"))
}

// markAsPart returns f as a separate part of its entry, with the given name. A dismissal of the entry then
// covers only the parts that the entry has at that time. f must not concern a person's key.
func (a *assessment) markAsPart(f accessPath, name string) accessPath {
	whole := computeID([]accessPath{f}) // releases up to 0.9.0 have stored this ID
	part := makeCauseID(partOfEntry, whole, name)

	f.subjects = []string{part}
	f.parts = []string{part}
	f.wasDismissed = a.dismissed[part] || a.dismissed[whole]
	return f
}

// identifySources returns the ID for dismissing the additional sources of keys that a node's sshd uses,
// such as an AuthorizedKeysCommand. Nodes get the same ID if they have the same sshd settings, and trust the
// same certificate authorities.
//
// Releases up to 0.9.0 identified TrustedUserCAKeys by the name of its file alone. If such an ID is in
// the set of dismissed IDs, it stays in use.
func identifySources(r *rpc.RootKeysReply, dismissed map[string]bool) string {
	settings := append([]string{r.SourcesDigest.String()}, r.Sources...)
	if id := makeCauseID(causeSource, settings...); dismissed[id] {
		return id
	}

	var authorities []string
	for _, line := range r.Keys {
		if slices.Contains(line.Options, "cert-authority") {
			authorities = append(authorities, line.Key.Fingerprint())
		}
	}
	slices.Sort(authorities)
	return makeCauseID(causeSource, append(settings, slices.Compact(authorities)...)...)
}

// identifySession returns the ID for dismissing the named session on this node. It includes the boot
// ID, because session IDs and PIDs repeat after a reboot. m.heard.Report must not be nil.
func (m *member) identifySession(name string) string {
	return makeCauseID(causeSession, m.node.UUID.String(), m.heard.Report.Logins.Boot, name)
}

func (m *member) identifyConnection(c rpc.SSHConnection) string {
	return m.identifySession(fmt.Sprint(c.PID, " ", c.From))
}

func (in Input) indexDismissed() map[string]bool {
	dismissed := make(map[string]bool, len(in.Revocations.Dismissed))
	for _, id := range in.Revocations.Dismissed {
		dismissed[id] = true
	}
	return dismissed
}
