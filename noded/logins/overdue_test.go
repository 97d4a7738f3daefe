package logins

import (
	"testing"

	"rolekey/cluster"
	"rolekey/sshkeys"
)

// TestG4UnloggedLogins: the files count when the journal has passed the logins, without a report.
func TestG4UnloggedLogins(t *testing.T) {
	t.Parallel()
	o := newOffice(t, "ExposeAuthInfo yes")
	j := o.startWithJournal()
	alice := o.login("alice")
	awaitTicks()
	carol := o.login("carol")

	o.revokeAlice()
	expectOpen(t, alice, carol)

	close(j.resumed)
	expectEnded(t, alice)
	if got, want := o.find(carol).Key, o.fingerprint("carol"); got != want {
		t.Errorf("carol's key: got %q, want %q", got, want)
	}
}

// TestG4DroppedEntriesEndNothingOnDoubt: journald's rate limit has dropped both entries.
func TestG4DroppedEntriesEndNothingOnDoubt(t *testing.T) {
	t.Parallel()
	o := newOffice(t, "ExposeAuthInfo yes")
	j := o.startWithJournal()
	alice, carol := o.loginTogether("alice", "carol")

	close(j.resumed)
	o.revokeAlice()
	if got := o.find(carol); len(got.Possible) != 2 {
		t.Errorf("got %+v, want two possible keys", got)
	}
	expectOpen(t, alice, carol)
}

// TestEndedByAddressIsCounted: alice's key stands for one that the node had before a renewal.
func TestEndedByAddressIsCounted(t *testing.T) {
	o := newOffice(t, "ExposeAuthInfo yes")
	old := o.login("alice")
	id := cluster.NewUUID()
	node := []sshkeys.Authorized{{Node: id, Keys: []cluster.SSHKey{o.Public("bob")}, From: prefixes(officeAddr)}}

	o.s.Revoke(node, nil)
	if err := o.s.EndAllRevoked(t.Context()); err != nil {
		t.Fatal(err)
	}
	expectEnded(t, old)
	if got := o.s.Report(t.Context()).Ended; len(got) != 1 || got[id.String()] != 1 {
		t.Errorf("after the demotion: got %v, want 1 for %s", got, id)
	}

	o.s.Revoke(nil, node)
	if got := o.s.Report(t.Context()).Ended; len(got) > 0 {
		t.Errorf("after a promotion: got %v, want nothing", got)
	}
}
