package access

import (
	"fmt"
	"strings"

	"rolekey/internal/remaining"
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
)

// makeCauseID hashes parts into the ID by which a cause of remaining access can be dismissed. The
// hashed text must never change, because the state stores dismissed IDs.
func makeCauseID(kind causeKind, parts ...string) string {
	return string(kind) + "-" + remaining.ShortenToID(strings.Join(parts, "\x00"))
}

// identifySources returns the ID for dismissing the additional sources of keys that a node's sshd uses,
// such as an AuthorizedKeysCommand. Nodes with the same sshd settings get the same ID. Release 0.3.0
// does not send r.SourcesDigest.
func identifySources(r *rpc.RootKeysReply) string {
	return makeCauseID(causeSource, append([]string{r.SourcesDigest.String()}, r.Sources...)...)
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
