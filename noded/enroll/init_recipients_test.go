package enroll

import (
	"testing"

	"rolekey/cluster"
)

// An interrupted init goes on with its own recovery key, which other recipients could not open.
func TestInterruptedInitKeepsRecipients(t *testing.T) {
	i, r := newInstaller(t, noMasterd{}), request()
	r.NoRecoveryKey, r.RecoveryRecipient = false, []string{"alice"}
	for range 2 {
		if _, _, err := i.beginInit(t.Context(), r); err != nil {
			t.Fatal(err)
		}
	}
	r.RecoveryRecipient = []string{"alice", "bob"}
	if _, _, err := i.beginInit(t.Context(), r); cluster.CodeOf(err) != cluster.CodeConflict {
		t.Errorf("bob is dropped: %v", err)
	}
}
