package logins

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/noded/system"
	"rolekey/rpc"
)

// fakeLogind has sessions whose IDs say how they behave. All but "colleague" and "unknown" are alice's.
type fakeLogind struct {
	ids     []string
	lookups int
	err     error     // of the list
	exit    time.Time // of "rsync"
}

func (f *fakeLogind) ListSessions(int) (list []system.Session, err error) {
	for _, id := range f.ids {
		one := system.Session{ID: id, Processes: []system.Process{{Title: "tmux"}}}
		if one.Unscoped = id == "unscoped"; id == "rsync" && time.Now().After(f.exit) {
			continue
		}
		if id == "open" {
			one.Processes = append(one.Processes, system.Process{Title: "sshd: root@pts/0", Began: system.SinceBoot()})
		}
		if id == "plain" { // its connection has just been closed
			one.Processes = append(one.Processes, system.Process{Title: "sshd: root@notty"})
		}
		list = append(list, one)
	}
	return list, f.err
}

func (f *fakeLogind) FindSessionLogin(_ context.Context, s system.Session) (system.Login, bool, error) {
	switch s.ID {
	case "unknown":
		return system.Login{}, false, nil
	case "failing":
		return system.Login{}, false, context.DeadlineExceeded
	case "colleague":
		return system.Login{Key: "bob"}, true, nil
	}
	f.lookups++
	return system.Login{Key: "alice"}, true, nil
}

func (f *fakeLogind) StopSessions(_ context.Context, ids []string) error {
	f.ids = slices.DeleteFunc(f.ids, func(id string) bool { return slices.Contains(ids, id) && id != "stubborn" && id != "stuck" })
	return nil
}

func (f *fakeLogind) KillSessions(_ context.Context, ids []string) error {
	f.ids = slices.DeleteFunc(f.ids, func(id string) bool { return slices.Contains(ids, id) && id != "stuck" })
	return errors.New("one is stuck")
}

func TestLeftovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, logind := newCleaner(t, nil), &fakeLogind{ids: []string{"colleague", "open", "plain", "stubborn", "stuck", "unknown"}}
		s.proc, s.cfg.Logind = system.ProcDir(t.TempDir()), logind
		expect := func(what string, list []rpc.Leftover, want ...string) {
			if !slices.EqualFunc(list, want, func(l rpc.Leftover, id string) bool { return l.Session == id && len(l.Processes) == 1 }) {
				t.Errorf("%s: %+v, want %v", what, list, want)
			}
		}
		expect("reported", s.Report(t.Context()).Leftovers, "colleague", "plain", "stubborn", "stuck")
		expect("unknown", s.Report(t.Context()).Unknown, "unknown")
		if s.Report(t.Context()); logind.lookups != 3 {
			t.Errorf("%d lookups for three sessions", logind.lookups)
		}
		req := rpc.KillLeftoversRequest{Keys: []string{"alice", ""}, DryRun: true}
		expect("dry run", s.KillLeftovers(t.Context(), req).Ended, "open", "plain", "stubborn", "stuck")
		req.DryRun = false
		reply := s.KillLeftovers(t.Context(), req)
		expect("ended", reply.Ended, "plain", "stubborn")
		if len(reply.Problems) != 1 || !slices.Equal(logind.ids, []string{"colleague", "open", "stuck", "unknown"}) {
			t.Errorf("problems: %v; left: %v", reply.Problems, logind.ids)
		}
	})
}

// TestG4LeftoversInDoubt: nothing is killed for its environment, and no failure hides a session.
func TestG4LeftoversInDoubt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, logind := newCleaner(t, nil), &fakeLogind{ids: []string{"unscoped", "failing"}, err: system.ErrHidden}
		s.proc, s.cfg.Logind = system.ProcDir(t.TempDir()), logind
		s.KillLeftovers(t.Context(), rpc.KillLeftoversRequest{Keys: []string{"alice"}})
		if r := s.Report(t.Context()); len(r.Leftovers) != 1 || len(r.Unknown) != 1 || len(r.Problems) != 1 || len(r.Unchecked) != 1 {
			t.Errorf("%+v", r)
		}
	})
}

// TestReportAwaitsEndedSession, and no colleague's.
func TestReportAwaitsEndedSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, began := newCleaner(t, nil), time.Now()
		s.proc, s.cfg.Logind = system.ProcDir(t.TempDir()), &fakeLogind{ids: []string{"colleague", "rsync"}, exit: began.Add(1500 * time.Millisecond)}
		s.hangups.add("rsync", netip.AddrPort{})
		if left := s.Report(t.Context()).Leftovers; len(left) != 1 || time.Since(began) >= hangupWait {
			t.Errorf("after %v: %+v", time.Since(began), left)
		}
	})
}

// TestG4RecordKnowsOfSeveralMethods: the login follows a change of sshd's configuration at once.
func TestG4RecordKnowsOfSeveralMethods(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, known := newCleaner(t, nil), SSHD{}
		s.proc, s.cfg.Logind = system.ProcDir(t.TempDir()), &fakeLogind{ids: []string{"colleague"}}
		s.cfg.SSHD = func(context.Context) (SSHD, error) { return known, nil }
		s.cfg.RefreshSSHD = func(context.Context) { known.SeveralMethods = true }
		s.recordOpenLogins(t.Context())
		s.cfg.RefreshSSHD(t.Context())
		if unknown := s.Report(t.Context()).Unknown; len(unknown) != 1 {
			t.Errorf("the unknown sessions are %+v", unknown)
		}
	})
}

func TestConnectionIsCountedOnce(t *testing.T) {
	s := newCleaner(t, nil)
	conn := system.Connection{Remote: netip.MustParseAddrPort("192.0.2.1:4000")}
	s.countEnded("alice", conn)
	if s.countEnded("alice", conn); s.endedByKey["alice"] != 1 {
		t.Errorf("%v", s.endedByKey)
	}
}

func TestNewUnknownConnectionIsLookedAtAgain(t *testing.T) {
	s := newCleaner(t, nil)
	s.cfg.Journal = &system.Systemd{}
	known, unknown := rpc.LoginsReport{Connections: []rpc.SSHConnection{{PID: 7, Key: "bob"}}}, rpc.LoginsReport{Connections: []rpc.SSHConnection{{PID: 8}}}
	if got := []bool{s.noteUnknown(known), s.noteUnknown(unknown), s.noteUnknown(unknown)}; !slices.Equal(got, []bool{false, true, false}) {
		t.Error(got)
	}
}
