package wire

import (
	"strings"

	"rolekey/internal/report/audit"
	"rolekey/internal/safetext"
)

// ReasonParameter is the query parameter in which a caller says why it makes a request. Every route accepts it.
const ReasonParameter = "reason"

// CutReason returns the part of a reason that jobs and the audit log keep: valid UTF-8 of at most
// audit.MaxText bytes.
func CutReason(text string) string {
	return safetext.CutText(strings.ToValidUTF8(text, "\uFFFD"), audit.MaxText, "")
}
