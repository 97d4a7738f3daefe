package logins

import (
	"context"
	"net/netip"
	"path/filepath"
	"testing"
	"time"

	"rolekey/internal/report/audit"
	"rolekey/noded/system"
	"rolekey/noded/unseen"
)

// agedJournal is a fakeJournal without logins whose oldest entry has the given time.
type agedJournal struct {
	fakeJournal
	first func() time.Duration
}

func (j *agedJournal) FindFirst(context.Context, system.Mark) (system.Mark, error) {
	return system.Mark{Cursor: "first", At: j.first()}, nil
}

// A login or an offer without a line makes noded blind, unless the journal is slow or has lost that time.
func TestMissingLine(t *testing.T) {
	sinceBoot := func() time.Duration { return 0 }
	o := newOffice(t, "ExposeAuthInfo yes")

	for _, c := range []struct {
		name   string
		first  func() time.Duration
		isSlow bool
		want   audit.UnseenCause
	}{
		{"complete journal", sinceBoot, false, audit.UnseenNoLine},
		{"vacuumed journal", system.ReadMonotonic, false, ""},
		{"slow journal", sinceBoot, true, ""},
	} {
		for _, isOffer := range []bool{false, true} {
			j := &agedJournal{fakeJournal{resumed: make(chan struct{})}, c.first}
			cfg := o.s.cfg
			cfg.Journal = j
			cfg.Unseen = UnseenConfig{
				File:          filepath.Join(t.TempDir(), "unseen.json"),
				ReadSettings:  func(context.Context) (unseen.Settings, error) { return unseen.Settings{}, nil },
				FindOfferLine: func(context.Context, netip.AddrPort, time.Duration) (system.Mark, error) { return system.Mark{}, nil },
				IsUnmanaged:   func() bool { return false },
			}

			awaitTicks()
			s := New(cfg)
			if isOffer {
				s.NoteOffer(netip.MustParseAddrPort("127.254.0.1:4000"), time.Now())
			} else {
				o.login("alice")
			}

			// The reader does not run, so let the check give up at its first wait.
			ctx, cancel := context.WithCancel(t.Context())
			cancel()
			if !c.isSlow {
				s.cfg.Journal = syncedJournal{j}
			}
			s.cfg.SSHD = func(context.Context) (SSHD, error) { return cfg.SSHD(t.Context()) }
			s.checkUnseen(ctx, nil)

			s.saveUnseen()
			if cause, _ := New(cfg).FindUnseen(); cause != c.want {
				t.Errorf("%s, offer: %t: after a restart, the cause is %q, want %q", c.name, isOffer, cause, c.want)
			}
		}
	}
}

// syncedJournal is a journal that has always stored all messages.
type syncedJournal struct{ Journal }

func (syncedJournal) SyncJournal(context.Context) error { return nil }
