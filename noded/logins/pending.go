package logins

import (
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"rolekey/internal/atomicfile"
	"rolekey/internal/report/pending"
	"rolekey/noded/system"
)

// add merges r into the pending revocation, so that later cleanup passes also end the logins that r
// revokes. It reports whether r added a key or address that was not pending yet.
func (s *Sessions) add(r revocation) bool {
	if r.isEmpty() {
		return false
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	before := s.pending.size()
	s.pending.From = union(s.pending.From, r.From)
	s.pending.Keys = union(s.pending.Keys, r.Keys)
	for key, from := range r.Limits {
		s.pending.limit(key, from)
	}
	s.pending.people = s.pending.people || r.people

	s.clean = 0
	s.pending.refused = 0
	return s.pending.size() > before
}

// RefusedFor records that sshd has been refusing all revoked keys for the duration d. Only the first
// call after a revocation has an effect.
func (s *Sessions) RefusedFor(d time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.pending.refused == 0 {
		s.pending.refused = max(system.SinceBoot()-d, 1)
	}
}

func union[T comparable](have, more []T) []T {
	for _, v := range more {
		if !slices.Contains(have, v) {
			have = append(have, v)
		}
	}
	return have
}

// copyPending returns a copy of the pending revocation: the keys and addresses whose logins must be
// ended.
func (s *Sessions) copyPending() revocation {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.pending.clone()
}

// isDone reports whether no revocation is pending, so that there are no revoked logins to search for.
func (s *Sessions) isDone() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.pending.isEmpty()
}

// ListPending returns an item of pending work while the search for revoked logins is still running, and
// nothing otherwise.
func (s *Sessions) ListPending() []pending.Work {
	return pending.ReportIf(!s.isDone(), pending.Sessions)
}

// computeNextPause returns how long to wait before the next cleanup pass for revoked logins. A delay is
// needed only after a pass that found nothing, because a second such pass is meaningful only if some time
// has passed.
func (s *Sessions) computeNextPause() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.clean == 0 || s.pending.isEmpty() {
		return 0
	}
	return s.choosePause() - time.Since(s.last)
}

// choosePause returns the interval between cleanup passes that find no revoked login. A connection may have
// authenticated with a person's revoked key, and not have become a session yet. The interval is shorter
// as long as such a connection may exist. The caller must hold s.mu.
func (s *Sessions) choosePause() time.Duration {
	if r := s.pending; r.people && (r.refused == 0 || s.oldest <= r.refused) {
		return personPause
	}
	return cleanupPause
}

// noteOldest records a lower bound for the start times of the SSH connections that may have used a
// revoked key. The parameter began is a time since boot.
func (s *Sessions) noteOldest(began time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.oldest = began
}

// recordCleanup records that a cleanup pass has found the given number of revoked logins. It clears the
// pending revocation once sshd refuses the revoked keys and two consecutive passes, at least cleanupPause
// apart, have found none.
func (s *Sessions) recordCleanup(found int) {
	s.mu.Lock()
	defer s.mu.Unlock()

	switch {
	case found > 0:
		s.clean = 0
		return
	case s.clean > 0 && time.Since(s.last) < cleanupPause:
		return
	}

	s.clean++
	s.last = time.Now()
	if s.clean >= 2 && s.pending.refused != 0 {
		s.pending = revocation{}
	}
}

// load restores the pending revocation that an earlier run of noded saved in cfg.File.
func (s *Sessions) load() {
	var left revocation
	_, err := atomicfile.ReadJSON(s.cfg.File, &left)
	if err != nil {
		// Try the format of older releases, which is a plain list of addresses.
		left = revocation{}
		_, old := atomicfile.ReadJSON(s.cfg.File, &left.From)
		if old == nil {
			err = nil
		}
	}
	if err != nil {
		s.cfg.Log.Error("revoked SSH sessions may still run: the file that lists them cannot be read", zap.Error(err))
		s.fileUnreadable = true // make the next save replace the file
		return
	}

	s.savedRevocation = left.clone()
	s.add(left)
}

// save writes the pending revocation to cfg.File, or removes the file if nothing is pending.
func (s *Sessions) save() error {
	s.saveMu.Lock()
	defer s.saveMu.Unlock()

	left := s.copyPending()
	if left.equal(s.savedRevocation) && !s.fileUnreadable {
		return nil
	}

	var err error
	if left.isEmpty() {
		err = atomicfile.Remove(s.cfg.File)
	} else {
		err = atomicfile.WriteJSON(s.cfg.File, left)
	}
	if err != nil {
		return fmt.Errorf("record which SSH sessions are to be ended: %w", err)
	}

	s.savedRevocation = left
	s.fileUnreadable = false
	return nil
}
