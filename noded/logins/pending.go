package logins

import (
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"rolekey/internal/atomicfile"
	"rolekey/internal/pending"
	"rolekey/noded/processes"
)

// add makes the next sweeps end these logins, too. It reports whether any of them
// is new.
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

// RefusedFor notes for how long sshd has refused all that is revoked.
func (s *Sessions) RefusedFor(d time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.pending.refused == 0 {
		s.pending.refused = max(processes.SinceBoot()-d, 1)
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

// copyPending returns a copy of what the sweeps look for.
func (s *Sessions) copyPending() revocation {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.pending.clone()
}

// isDone reports whether nothing is left to look for.
func (s *Sessions) isDone() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.pending.isEmpty()
}

// ListPending reports the search for revoked logins until it has ended.
func (s *Sessions) ListPending() []pending.Work {
	return pending.ReportIf(!s.isDone(), pending.Sessions)
}

// computeNextPause returns how long to wait for the next sweep. After one that found
// nothing, a sweep proves something only if some time has passed.
func (s *Sessions) computeNextPause() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.clean == 0 || s.pending.isEmpty() {
		return 0
	}
	return s.choosePause() - time.Since(s.last)
}

// choosePause returns the time between sweeps that find nothing. It is short while sshd may have a
// connection that passed with a person's key, and that may become a session. The caller holds mu.
func (s *Sessions) choosePause() time.Duration {
	if r := s.pending; r.people && (r.refused == 0 || s.oldest <= r.refused) {
		return personPause
	}
	return sweepPause
}

// noteOldest notes that sshd has no connection that began before a time, and may have a revoked key.
func (s *Sessions) noteOldest(began time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.oldest = began
}

// recordSweep notes how many logins a sweep found. The search ends after two sweeps in a
// row, some time apart, that found none, once sshd refuses what is revoked.
func (s *Sessions) recordSweep(found int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case found > 0:
		s.clean = 0
		return
	case s.clean > 0 && time.Since(s.last) < sweepPause:
		return
	}
	s.clean++
	s.last = time.Now()
	if s.clean >= 2 && s.pending.refused != 0 {
		s.pending = revocation{}
	}
}

// load reads what an earlier run left to end.
func (s *Sessions) load() {
	var left revocation
	_, err := atomicfile.ReadJSON(s.cfg.File, &left)
	if err != nil { // older releases wrote a list of addresses
		left = revocation{}
		_, old := atomicfile.ReadJSON(s.cfg.File, &left.From)
		if old == nil {
			err = nil
		}
	}
	if err != nil {
		s.cfg.Log.Error("revoked SSH sessions may still run: the file that lists them cannot be read", zap.Error(err))
		s.unread = true // the next save replaces it
		return
	}
	s.filed = left.clone()
	s.add(left)
}

// save writes what is left to end to the file, or removes the file if that is
// nothing.
func (s *Sessions) save() error {
	s.filing.Lock()
	defer s.filing.Unlock()
	left := s.copyPending()
	if left.equal(s.filed) && !s.unread {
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
	s.filed = left
	s.unread = false
	return nil
}
