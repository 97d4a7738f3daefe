package logins

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"testing"

	"rolekey/rpc"
)

// TestG4OtherAccounts: noded manages another account than the one to which alice logs in.
func TestG4OtherAccounts(t *testing.T) {
	for name, c := range map[string]struct {
		exposes   string
		method    string // in the journal; "": no entry
		logsKey   bool
		several   bool
		elsewhere bool
		want      []string
	}{
		"logged":                      {exposes: "no", method: "publickey", logsKey: true, want: []string{"alice"}},
		"not logged":                  {exposes: "no", want: []string{"unknown"}},
		"only in the file":            {exposes: "yes", want: []string{"alice"}},
		"password":                    {exposes: "no", method: "password"},
		"password as the last method": {exposes: "no", method: "password", several: true, want: []string{"unknown"}},
		"key as the last method":      {exposes: "no", method: "publickey", logsKey: true, several: true, want: []string{"alice", "unknown"}},
		"MD5 fingerprint":             {exposes: "no", method: "publickey", want: []string{"unknown"}},
		"at another node":             {exposes: "no", elsewhere: true},
	} {
		t.Run(name, func(t *testing.T) {
			o := newOffice(t, "ExposeAuthInfo "+c.exposes)
			entry := o.newEntry(o.login("alice"), "alice")
			if got := o.s.ListOtherAccounts(t.Context()); len(got) > 0 {
				t.Errorf("for the managed account: got %+v, want nothing", got)
			}

			o.restart()
			entry.Method = c.method
			if !c.logsKey {
				entry.Key = ""
			}
			if c.method != "" {
				o.s.logged.addEntry(entry)
			}
			if c.elsewhere {
				o.s.cfg.Local = []netip.Addr{netip.MustParseAddr("192.0.2.1")}
			}
			o.s.cfg.SSHD = func(context.Context) (SSHD, error) {
				return SSHD{Account: "managed", UID: 4711, SeveralMethods: c.several}, nil
			}

			var want []rpc.AccountKey
			keys := map[string]string{"alice": o.fingerprint("alice"), "unknown": ""}
			for _, owner := range c.want {
				want = append(want, rpc.AccountKey{Account: o.Account, Key: keys[owner], PID: entry.PID})
			}
			if got := o.s.ListOtherAccounts(t.Context()); !slices.Equal(got, want) {
				t.Errorf("got %+v, want %+v", got, want)
			}
		})
	}
}

func TestG4OtherAccountsCannotBeListed(t *testing.T) {
	s := newCleaner(t, nil)
	s.cfg.SSHD = func(context.Context) (SSHD, error) { return SSHD{}, errors.New("no answer") }
	if got := s.ListOtherAccounts(t.Context()); !slices.Equal(got, []rpc.AccountKey{{}}) {
		t.Errorf("got %+v, want one empty item", got)
	}
}
