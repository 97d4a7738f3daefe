package logins

import (
	"context"
	"maps"
	"testing"
	"time"

	"rolekey/internal/report/audit"
	"rolekey/noded/system"
	"rolekey/rpc"
)

func TestLineNamesTheKeyBeforeASecondFactor(t *testing.T) {
	o := newOffice(t, "ExposeAuthInfo yes")
	o.s.cfg.FindOwner = func(key string) Owner {
		return map[string]Owner{o.fingerprint("alice"): {Person: "alice"}}[key]
	}

	e := o.newEntry(o.login("alice"), "alice")
	e.Boot = o.s.boot
	e.Method = "keyboard-interactive/pam"
	e.Key = ""
	if got := o.s.describeLogin(t.Context(), e); got.Person != "alice" || got.After["key"] != o.fingerprint("alice") {
		t.Errorf("got %+v, want alice and her key", got)
	}

	e.Boot = "an earlier boot"
	if got := o.s.describeLogin(t.Context(), e); got.Person != "" || got.After != nil {
		t.Errorf("got %+v for the same process ID in another boot, want no key", got)
	}
}

func TestLineNamesCertificateAndComment(t *testing.T) {
	s := newCleaner(t, nil)
	s.cfg.FindOwner = func(string) Owner { return Owner{Comment: "emergency"} }

	got := s.describeLogin(t.Context(), system.Login{Key: "key", Certificate: system.Certificate{ID: "vault", Serial: "7", Authority: "ca"}})
	want := audit.Values{"key": "key", "comment": "emergency", "certificate": "vault", "serial": "7", "authority": "ca"}
	if !maps.Equal(got.After, want) || got.Person != "" {
		t.Errorf("got %+v, want no person and %v", got, want)
	}
}

// The master fetches allowed logins only every few minutes, in which they could fill the queue.
func TestFillingQueueSignalsTheMaster(t *testing.T) {
	o := newOffice(t, "ExposeAuthInfo yes")
	o.s.cfg.Allowed = func() Access { return Access{People: o.people("alice")} }
	o.s.cfg.SSHD = func(context.Context) (SSHD, error) { return SSHD{Account: o.Account}, nil }
	o.s.openKeyLogins()

	e := o.newEntry(o.login("alice"), "alice")
	for range rpc.MaxKeyLogins/2 + 1 {
		e.Monotonic += time.Second
		o.s.noteLogin(t.Context(), e)
		o.s.keyLogins.Add(e)
	}
	if got := o.s.CountLogins(); got != 1 {
		t.Errorf("got the count %d, want 1 for the first login after half of the queue", got)
	}
}
