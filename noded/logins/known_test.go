package logins

import (
	"testing"
	"time"

	"rolekey/noded/system"
)

// Session IDs are used again. A later session must not be attributed to the key of an earlier login.
func TestLoginOwnsOnlySessionOfItsTime(t *testing.T) {
	k := knownLogin{Session: "7", Earliest: time.Minute, Latest: 2 * time.Minute}
	for began, want := range map[time.Duration]bool{k.Earliest - 1: false, k.Earliest: true, k.Latest: true, k.Latest + 1: false} {
		if got := k.hasOpened(system.Session{ID: k.Session, Began: began}); got != want {
			t.Errorf("the login has opened a session that began at %v: %t, want %t", began, got, want)
		}
	}
}
