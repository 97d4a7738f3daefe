package logins

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"time"

	"rolekey/internal/wake"
	"rolekey/noded/internal/proctable"
	"rolekey/noded/internal/systemd"
	"rolekey/noded/processes"
)

// The journal is vacuumed and /tmp is cleaned, while a session may last for months. So noded records
// how a login was authenticated, and in which session it runs, as soon as it knows.

// knownLogin is a login in the record. It stays while its connection or its session exists.
type knownLogin struct {
	Keys   []string `json:"keys,omitempty"` // SHA256 fingerprints
	Method string   `json:"method"`         // the last one
	// Partial says that it may have had other keys, too.
	Partial bool `json:"partial,omitempty"`
	// Logged says that the journal has confirmed the last key. Certified is that key, if it came in a certificate.
	Logged    bool   `json:"logged,omitempty"`
	Certified string `json:"certified,omitempty"`

	// Session is the login's own only if it began between these times, by CLOCK_MONOTONIC. IDs are used
	// again, and the logins of an sshd that somebody has started by hand stay in that person's session.
	Session  string        `json:"session,omitempty"`
	Earliest time.Duration `json:"earliest_ns,omitempty"`
	Latest   time.Duration `json:"latest_ns,omitempty"`
	// From is what the login's processes have in SSH_CONNECTION. None of them began before Earliest.
	From netip.AddrPort `json:"from,omitzero"`
}

func (k knownLogin) hasOpened(one systemd.Session) bool {
	if one.Unscoped {
		return one.From.IsValid() && k.From == one.From && k.Earliest <= one.Began
	}
	return k.Session == one.ID && k.Earliest <= one.Began && one.Began <= k.Latest
}

// mayHaveProcesses reports whether processes can be traced to the login after its connection has ended.
func (k knownLogin) mayHaveProcesses() bool { return k.Session != "" || k.From.IsValid() }

// recordPauses are the times before the surveys that follow a login. PAM opens the session and sshd
// writes its file a moment after the journal has the login. They also limit the rate of surveys.
var recordPauses = []time.Duration{200 * time.Millisecond, time.Second, 5 * time.Second}

// recordLogins records the logins that the journal announces, until ctx ends.
func (s *Sessions) recordLogins(ctx context.Context) error {
	for {
		select {
		case <-s.loggedIn:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		for _, pause := range recordPauses {
			if wake.Pause(ctx, pause, nil) != nil || s.recordOpenLogins(ctx) {
				break
			}
		}
		_ = wake.Pause(ctx, time.Second, nil) // the loop ends with ctx
	}
}

// recordOpenLogins reports whether there is nothing to wait for. Reports name its errors.
func (s *Sessions) recordOpenLogins(ctx context.Context) bool {
	ctx = proctable.WithLook(ctx, proctable.ForLogin)
	// The journal has only the last method. A record that takes it for the only one would hide a key.
	if s.cfg.RefreshSSHD != nil {
		s.cfg.RefreshSSHD(ctx)
	}
	v, err := s.endAndSurvey(ctx)
	if err != nil {
		return true
	}
	s.listLeftovers(ctx, v, false)
	return !slices.ContainsFunc(v.logins, func(l *login) bool {
		return l.logged != nil && (!l.isAuthenticated() || l.id.certainty != exact) && systemd.ReadMonotonic()-l.logged.Monotonic < usualLogin
	})
}

// recordLogin records a login whose identity is exact.
func (s *Sessions) recordLogin(l *login) {
	k, _ := s.record.findLogin(l.name())
	k.Keys, k.Method = l.id.keys, l.id.method
	if l.logged != nil && l.logged.Key != "" {
		k.Logged = true
		if l.logged.Certified {
			k.Certified = l.logged.Key
		}
	}
	if k.Session == "" && s.cfg.Logind != nil && l.isAuthenticated() {
		k.Session = systemd.FindSessionID(s.proc, l.findOldestProcess().PID)
		k.Latest = systemd.ReadMonotonic()
		k.Earliest = k.Latest - (processes.SinceBoot() - l.findStartTime()) - startSlack
		k.From = l.conn.Remote
	}
	l.known = k
	s.record.setLogin(l.name(), k)
}

func (r *record) findLogin(name string) (knownLogin, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	k, ok := r.data.Logins[name]
	return k, ok
}

func (r *record) setLogin(name string, k knownLogin) {
	r.mu.Lock()
	defer r.mu.Unlock()
	old, ok := r.data.Logins[name]
	isSame := ok && old.Session == k.Session && old.From == k.From && old.Logged == k.Logged && slices.Equal(old.Keys, k.Keys)
	if !isSame {
		r.data.Logins[name] = k
		r.unsaved = true
	}
}

// findOpener returns the login that has opened a session. One that is known exactly goes first. Logins from
// the same address and port share an unscoped session, which gets the keys of all.
func (r *record) findOpener(one systemd.Session) (opener knownLogin, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, k := range r.data.Logins {
		switch {
		case !k.hasOpened(one):
		case ok && one.Unscoped:
			opener.Keys = union(slices.Clone(opener.Keys), k.Keys)
			opener.Partial = opener.Partial && k.Partial
		case !ok || opener.Partial:
			opener, ok = k, true
		}
	}
	return opener, ok
}

// dropLogins forgets logins. The file keeps them until it is written for another reason.
func (r *record) dropLogins(isOver func(name string, k knownLogin) bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.data.Logins, isOver)
}
