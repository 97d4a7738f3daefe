package access

import (
	"fmt"
	"strings"

	"rolekey/internal/remaining"
	"rolekey/rpc"
)

// An entry's ID changes with each revocation, so its dismissal does not cover the next one. A cause is
// something that root judges once: a session, a source of keys, a removed machine, or a key in an
// account. It has an ID of its own, which the state stores among the dismissed ones.

// causeKind begins the ID of a cause.
type causeKind string

const (
	causeSession causeKind = "session"
	causeSource  causeKind = "source"
	causeAccount causeKind = "account" // with one revoked key
)

// makeCauseID returns the ID of a cause. As with computeID, the hashed text is a stored format.
func makeCauseID(kind causeKind, parts ...string) string {
	return string(kind) + "-" + remaining.ShortenToID(strings.Join(parts, "\x00"))
}

// identifySources returns the same ID for all nodes with the same settings. Release 0.3.0 sends no digest.
func identifySources(r *rpc.RootKeysReply) string {
	return makeCauseID(causeSource, append([]string{r.SourcesDigest.String()}, r.Sources...)...)
}

// identifySession returns the ID of a session as a cause. It includes the boot, because the numbers
// of sessions and processes repeat after a reboot. The node must have a report.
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
