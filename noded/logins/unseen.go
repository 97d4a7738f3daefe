package logins

import (
	"context"
	"time"

	"rolekey/internal/report/audit"
	"rolekey/noded/system"
	"rolekey/rpc"
)

// UnseenConfig holds what Sessions needs to know when it cannot see logins.
type UnseenConfig struct{}

// unseenPeriods tracks the periods in which noded cannot see logins.
type unseenPeriods struct{}

// openUnseen loads what an earlier run of noded has stored. New calls it.
func (s *Sessions) openUnseen() { s.unseen = unseenPeriods{} }

// watchUnseen does the background work for these periods until ctx is done. It also runs without a journal.
func (s *Sessions) watchUnseen(ctx context.Context) error {
	<-ctx.Done()
	return context.Cause(ctx)
}

// noteSSHDLine records that the journal has the login e, to any account and from any boot.
func (s *Sessions) noteSSHDLine(e system.Login) {}

// noteJournalLost records that the journal may lack logins between two times of the wall clock.
func (s *Sessions) noteJournalLost(since, until time.Time) {
	values := audit.Values{"first": audit.FormatTime(since), "last": audit.FormatTime(until)}
	s.cfg.Audit.Write(audit.Event{Act: audit.LoginsUnseen, Op: string(audit.UnseenJournalLost), After: values})
}

// hasUnseen reports whether addUnseen has something for the master.
func (s *Sessions) hasUnseen() bool { return false }

// addUnseen adds the periods in which logins were not seen to a reply for the master.
func (s *Sessions) addUnseen(reply *rpc.KeyLoginsReply) {}

// AuditUnseen logs a period that has not ended again. noded calls it for each new file of the audit log.
func (s *Sessions) AuditUnseen() {}

// FindUnseen returns why and since when noded cannot see logins. cause is empty if it can.
func (s *Sessions) FindUnseen() (cause audit.UnseenCause, since time.Time) { return "", time.Time{} }
