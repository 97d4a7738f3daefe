package roles_test

import (
	"strings"
	"testing"

	"rolekey/internal/input/recipients/keytest"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
)

// A key that nothing can be encrypted to is refused. One that is stored replaces no other, and can
// be removed.
func TestUselessRecipient(t *testing.T) {
	l := people(t)
	plan := func(r roles.AdminRequest) error {
		_, err := roles.PlanAdmin(l.S, r, false, l.Now)
		return err
	}
	if err := plan(roles.AdminRequest{Name: "carol", New: true, Recipient: new(keytest.UselessAge)}); err == nil || !strings.Contains(err.Error(), "nothing can be encrypted") {
		t.Errorf("add: got %v", err)
	}
	l.Do(state.KindAdmin, state.AdminChange{Name: "carol", Set: &state.Admin{Name: "carol", Recipient: keytest.UselessAge}})
	if err := plan(roles.AdminRequest{Name: "alice", Recipient: new("")}); err != nil {
		t.Errorf("remove the one that works, without autolock: got %v, want no refusal", err)
	}

	l.Do(state.KindLock, state.LockChange{On: new(true)})
	if err := plan(roles.AdminRequest{Name: "alice", Recipient: new("")}); err == nil || !strings.Contains(err.Error(), "last recipient key") {
		t.Errorf("remove the one that works: got %v", err)
	}
	if err := plan(roles.AdminRequest{Name: "carol", Remove: true}); err != nil {
		t.Errorf("remove the useless one: %v", err)
	}
}
