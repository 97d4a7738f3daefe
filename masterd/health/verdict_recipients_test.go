package health

import (
	"testing"

	"rolekey/internal/report/finding"
	"rolekey/masterd/state"
)

// TestNoRecipientIsAWarning: the last recipient key was revoked as a login, in a cluster without autolock.
func TestNoRecipientIsAWarning(t *testing.T) {
	w := newWorld(t)
	w.State.Revocations.Recipients = []state.RevokedRecipient{{WasLogin: true}}
	whole, public := JudgeCluster(Assess(w.Facts))
	if whole.Level != finding.Warning || len(public.Findings.SelectCode("backup-no-recipient")) != 1 {
		t.Errorf("got the level %s and the findings %+v, want a warning about backups", whole.Level, public.Findings)
	}
}
