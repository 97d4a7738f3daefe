package logins

import (
	"context"
	"net/netip"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/internal/slack"
	"rolekey/noded/keylogins"
	"rolekey/noded/system"
	"rolekey/rpc"
)

// This file connects Sessions with the queue of logins that the master examines for uses of revoked keys.
// Without a journal there is no such queue.

// journalWait is how long ListKeyLogins waits for the logins from before noded's start.
const journalWait = 2 * time.Second

func (s *Sessions) openKeyLogins() {
	// The configured origin refers to the boot clock, which unlike the journal's clock also counts while
	// the machine sleeps.
	findOrigin := func() time.Time {
		if s.cfg.KeyLogins.Origin == nil {
			return time.Time{}
		}
		origin := s.cfg.KeyLogins.Origin()
		if origin.IsZero() {
			return origin
		}
		return origin.Add(system.MeasureSuspension())
	}

	cfg := s.cfg.KeyLogins
	cfg.Boot = s.boot
	cfg.Log = s.cfg.Log
	cfg.Now = system.ReadMonotonic
	cfg.Origin = findOrigin
	s.keyLogins = keylogins.Open(cfg, s.findAuditStart())
}

// NoteEnforced records that authorized_keys follows the map with the given version, and that EndAllRevoked has
// succeeded since.
func (s *Sessions) NoteEnforced(version cluster.Version) {
	if s.keyLogins != nil {
		s.keyLogins.NoteEnforced(version)
		s.noteEnforcement(version)
	}
	s.counter.addDeferred()
}

// noteOpenLogins records which of the open logins may have raced with the revocation r.
func (s *Sessions) noteOpenLogins(r revocation, open []*login) {
	if s.keyLogins == nil || r.isEmpty() {
		return
	}

	var clients []netip.AddrPort
	for _, l := range open {
		if r.mayHaveAdmitted(l) {
			clients = append(clients, l.conn.Remote)
		}
	}
	s.keyLogins.NoteOpen(clients)
}

// HasKeyLogins reports whether ListKeyLogins has something to report. The master asks with each access report, so
// HasKeyLogins also has the journal checked soon. It does not wait for that, because a revocation waits for the
// report. If the check finds a login that matters, CountLogins makes the master ask again.
func (s *Sessions) HasKeyLogins() bool {
	if s.keyLogins == nil {
		return false
	}

	s.reader.CheckSoon()
	return s.keyLogins.HasNews() || s.hasUnseen()
}

// ListKeyLogins returns the logins with a key that have followed the given one, and forgets the others.
func (s *Sessions) ListKeyLogins(ctx context.Context, after remaining.Position) rpc.KeyLoginsReply {
	if s.keyLogins == nil {
		return rpc.KeyLoginsReply{}
	}

	ctx, cancel := slack.WithTimeout(ctx, journalWait)
	defer cancel()
	s.keyLogins.AwaitJournal(ctx)

	reply := s.keyLogins.ListAfter(after)
	s.addUnseen(&reply)
	return reply
}
