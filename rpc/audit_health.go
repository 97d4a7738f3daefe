package rpc

import "rolekey/internal/report/audit"

// AuditFlushQuery is a query parameter of LocalKeysState. If it is set, masterd first writes the lines that wait
// for its audit log. Release 0.10.0 ignores the parameter, whereas it would log an unknown path as a refused request.
const AuditFlushQuery = "flush"

// AuditHealth says what keeps a node from recording events. The zero value means that nothing is known to do so.
type AuditHealth struct {
	NodedFails   bool `json:"noded_fails,omitempty"`   // noded cannot write its audit log
	MasterdFails bool `json:"masterd_fails,omitempty"` // masterd runs, and cannot write its audit log

	// Unseen is the reason why noded cannot see SSH logins at present, or empty if it can. The master only compares
	// the value with the known causes, and never shows it.
	Unseen audit.UnseenCause `json:"unseen,omitempty"`
}

// HasFailingLog reports whether either daemon cannot write its audit log.
func (h AuditHealth) HasFailingLog() bool { return h.NodedFails || h.MasterdFails }
