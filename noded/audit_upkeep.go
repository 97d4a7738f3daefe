package noded

import (
	"context"

	"rolekey/internal/task"
	"rolekey/rpc"
)

// flushMasterdAudit has this machine's masterd write all its lines to its audit log. It returns an error only if
// a running masterd has not done so. A masterd that is stopped has no lines that wait.
func (m *member) flushMasterdAudit(ctx context.Context) error { return m.masterd.FlushAudit(ctx) }

// reportAuditHealth returns what keeps this node from recording events. It waits neither for masterd nor for a disk.
func (m *member) reportAuditHealth() rpc.AuditHealth {
	unseen, _ := m.logins.FindUnseen()
	return rpc.AuditHealth{
		NodedFails:   !m.audit.FindFailure().IsZero(),
		MasterdFails: m.masterd.IsAuditFailing(),
		Unseen:       unseen,
	}
}

// followAuditFile repeats the events with which each file of the audit log should begin, whenever the log may have
// moved to a new file. It runs until ctx ends.
func (m *member) followAuditFile(ctx context.Context) error {
	for {
		select {
		case <-m.logged.reopened:
		case <-m.audit.WatchReplacements():
		case <-ctx.Done():
			return context.Cause(ctx)
		}

		// Until the writer begins its next round, it still takes lines for the old file. Flush waits for that
		// round. If the round fails, the old file is closed all the same, and the lines wait for the new one.
		_ = m.audit.Flush(ctx)
		if ctx.Err() == nil {
			m.auditAllAccess(false)
			m.logins.AuditUnseen()
		}
	}
}

// noteAuditRecovery treats the end of a failure of the audit log like a new file. The log may have lost changes of
// access meanwhile, and does not notice if its file is replaced while it has none open. The Reconciler of the SSH
// files calls noteAuditRecovery at each of its periodic checks.
func (m *member) noteAuditRecovery() {
	isFailing := !m.audit.FindFailure().IsZero()
	if wasFailing := m.logged.wasFailing.Swap(isFailing); wasFailing && !isFailing {
		task.Poke(m.logged.reopened)
	}
}
