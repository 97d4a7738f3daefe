package logins

import (
	"context"
	"net/netip"
	"testing"

	"rolekey/cluster"
	"rolekey/noded/system"
	"rolekey/sshkeys"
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

// TestAllowedLoginsAreCountedWithNextMap: daily work must not make the master request reports, and every
// other login must do so at once.
func TestAllowedLoginsAreCountedWithNextMap(t *testing.T) {
	o := newOffice(t, "ExposeAuthInfo yes")
	allowed := Access{
		People: o.people("alice"),
		Ours:   []sshkeys.Authorized{{Keys: []cluster.SSHKey{o.Public("bob")}, From: prefixes(otherAddr)}},
	}
	makeLogin := func(name, from string) system.Login {
		return system.Login{Account: o.Account, Method: "publickey", Key: o.fingerprint(name), From: netip.MustParseAddrPort(from + ":4711")}
	}
	alice := makeLogin("alice", officeAddr)
	toOtherAccount, withCertificate, withoutAddress := alice, alice, alice
	toOtherAccount.Account = "other"
	withCertificate.Certified = true
	withoutAddress.From = netip.AddrPort{}

	for _, c := range []struct {
		name           string
		login          system.Login
		severalMethods bool
		want           uint64
	}{
		{name: "a person", login: alice},
		{name: "a candidate", login: makeLogin("bob", otherAddr)},
		{name: "a candidate's key from another address", login: makeLogin("bob", officeAddr), want: 1},
		{name: "a key that the map lacks", login: makeLogin("carol", officeAddr), want: 1},
		{name: "a password", login: system.Login{Account: o.Account, Method: "password", From: alice.From}, want: 1},
		{name: "an unknown address", login: withoutAddress, want: 1},
		{name: "another account", login: toOtherAccount, want: 1},
		{name: "a certificate", login: withCertificate, want: 1},
		{name: "the last of several keys", login: alice, severalMethods: true, want: 1},
	} {
		o.s.cfg.Allowed = func() Access { return allowed }
		o.s.cfg.SSHD = func(context.Context) (SSHD, error) {
			return SSHD{Account: o.Account, SeveralMethods: c.severalMethods}, nil
		}
		o.restart()
		o.s.openKeyLogins()

		o.s.noteLogin(t.Context(), c.login)
		if got := o.s.CountLogins(); got != c.want {
			t.Errorf("%s: got the count %d, want %d", c.name, got, c.want)
		}

		for range 2 {
			o.s.NoteEnforced(cluster.Version{Epoch: 1})
			if got := o.s.CountLogins(); got != 1 {
				t.Errorf("%s: got the count %d after a map, want 1", c.name, got)
			}
		}
	}
}
