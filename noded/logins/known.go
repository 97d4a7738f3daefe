package logins

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"rolekey/internal/task"
	"rolekey/noded/system"
)

// A session may last for months, longer than its journal entry and its auth file in /tmp are kept. So
// noded records how a login authenticated, and in which logind session it runs, as soon as it finds
// out.

// knownLogin is the stored information on how one login authenticated. It is kept as long as the
// login's connection or its logind session exists.
type knownLogin struct {
	Keys   []string `json:"keys,omitempty"` // SHA256 fingerprints of the keys used
	Method string   `json:"method"`         // last authentication method

	// Partial is true if the login may have used other keys besides Keys.
	Partial bool `json:"partial,omitempty"`

	// Logged is true if the journal has confirmed the last key that the login used. Certified is the
	// fingerprint of that key if it was presented in a certificate.
	Logged    bool   `json:"logged,omitempty"`
	Certified string `json:"certified,omitempty"`

	// Session is the ID of the logind session that the login runs in. The login is considered to have
	// opened the session only if the session began between Earliest and Latest (on CLOCK_MONOTONIC).
	// The ID alone is not enough, because IDs are reused. Also, if a person starts an sshd by hand, all
	// logins through that sshd stay in the person's session.
	Session  string        `json:"session,omitempty"`
	Earliest time.Duration `json:"earliest_ns,omitempty"`
	Latest   time.Duration `json:"latest_ns,omitempty"`

	// From is the client address, which the login's processes have in SSH_CONNECTION. A process that
	// began before Earliest does not belong to this login, even if the address matches.
	From netip.AddrPort `json:"from,omitzero"`
}

func (k knownLogin) hasOpened(one system.Session) bool {
	if one.Unscoped {
		return one.From.IsValid() && k.From == one.From && k.Earliest <= one.Began
	}
	return k.Session == one.ID && k.Earliest <= one.Began && one.Began <= k.Latest
}

// mayHaveProcesses reports whether processes can be traced to the login after its connection has ended.
func (k knownLogin) mayHaveProcesses() bool { return k.Session != "" || k.From.IsValid() }

// recordPauses are the delays before successive attempts to record a new login. They are needed because
// PAM opens the session, and sshd writes the auth file, shortly after the journal entry appears. They
// also limit how often processes are scanned.
var recordPauses = []time.Duration{200 * time.Millisecond, time.Second, 5 * time.Second}

// recordLogins records the open logins whenever the journal reports a new one, until ctx is done.
func (s *Sessions) recordLogins(ctx context.Context) error {
	for {
		select {
		case <-s.loggedIn:
		case <-ctx.Done():
			return context.Cause(ctx)
		}

		for _, pause := range recordPauses {
			if task.Pause(ctx, pause, nil) != nil || s.recordOpenLogins(ctx) {
				break
			}
		}

		_ = task.Pause(ctx, time.Second, nil) // the select above handles cancellation
	}
}

// recordOpenLogins identifies and records the open logins. It returns false if a recent login is not
// fully identified yet, so that the caller should try again. On an error it returns true, and leaves
// the reporting to Report.
func (s *Sessions) recordOpenLogins(ctx context.Context) bool {
	ctx = system.WithLook(ctx, system.ForLogin)
	// Reread sshd's configuration first, to learn whether it requires several methods. The journal
	// shows only the last method, and recording that as the only one could hide a key.
	if s.cfg.RefreshSSHD != nil {
		s.cfg.RefreshSSHD(ctx)
	}

	v, err := s.endAndScan(ctx)
	if err != nil {
		return true
	}

	s.listLeftovers(ctx, v, false)
	return !slices.ContainsFunc(v.logins, func(l *login) bool {
		return l.logged != nil && (!l.isAuthenticated() || l.id.certainty != exact) && system.ReadMonotonic()-l.logged.Monotonic < usualLogin
	})
}

// recordLogin stores the keys, method and logind session of l in s.record. The identity of l must be
// known exactly.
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
		k.Session = system.FindSessionID(s.proc, l.findOldestProcess().PID)
		k.Latest = system.ReadMonotonic()
		k.Earliest = k.Latest - (system.SinceBoot() - l.findStartTime()) - startSlack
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

// findLoggedBy returns the recorded login whose journal entry is e, even if its connection has closed. The process
// and the client's address and port identify it; see login.name.
func (r *record) findLoggedBy(e system.Login) (knownLogin, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()

	process, client := fmt.Sprintf("process %d of ", e.PID), " from "+e.From.String()
	for name, k := range r.data.Logins {
		if strings.HasPrefix(name, process) && strings.HasSuffix(name, client) {
			return k, true
		}
	}
	return knownLogin{}, false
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

// findOpener returns the recorded login that opened the given session, preferring a login whose keys
// are all known. If the session's processes run outside a session's systemd scope (Unscoped), the
// session is matched by client address and port. Several logins can then match, and the result has the
// keys of all these logins.
func (r *record) findOpener(one system.Session) (opener knownLogin, ok bool) {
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

// dropLogins deletes the recorded logins for which isOver returns true. It does not trigger a save, so
// they stay in the file until it is written for another reason.
func (r *record) dropLogins(isOver func(name string, k knownLogin) bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.data.Logins, isOver)
}
