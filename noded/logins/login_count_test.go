package logins

import (
	"testing"

	"rolekey/noded/system"
)

// TestLoginsToAllAccountsAreCounted: the count makes the master request a report, which also lists the
// connections to other accounts.
func TestLoginsToAllAccountsAreCounted(t *testing.T) {
	o := newOffice(t, "ExposeAuthInfo yes")
	o.s.openKeyLogins()
	for i, account := range []string{o.Account, "other"} {
		o.s.noteLogin(t.Context(), system.Login{Account: account})
		if got := o.s.CountLogins(); got != uint64(i+1) {
			t.Errorf("after a login to %s: got the count %d, want %d", account, got, i+1)
		}
	}
}
