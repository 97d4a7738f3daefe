package services

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"rolekey/cluster"
	"rolekey/internal/wake"
	"rolekey/rpc"
)

// status is how far the files follow the map.
type status struct {
	changed wake.Bell

	mu      sync.Mutex
	known   *known                     // that the files follow, but for what is missing; nil: nothing, or not known
	list    cluster.Digest             // of the grants that the files follow
	trust   cluster.Digest             // of the authorities and revocations that they follow
	sure    bool                       // list and trust are set
	full    bool                       // nothing is missing
	busy    bool                       // a turn is under way
	urgent  bool                       // a service has nothing that it can use
	renews  time.Time                  // when the next certificate is due
	made    map[string]made            // by grant
	reports map[string]rpc.GrantReport // by grant
	failed  map[string]rpc.GrantReport // what the turn could not write; only problems and causes
	trouble string                     // of the last turn
}

// change changes the status, and wakes those who wait for it.
func (s *status) change(do func()) {
	s.mu.Lock()
	do()
	s.mu.Unlock()
	s.changed.Ring()
}

// begin notes the begin of a turn.
func (s *status) begin() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.busy = true
	s.failed = map[string]rpc.GrantReport{}
}

// end notes its end.
func (s *status) end() { s.change(func() { s.busy = false }) }

// follow notes what the map says, and whether all is gone that it took away.
func (s *status) follow(k *known, want Want, gone bool) {
	s.change(func() {
		if want.List != s.list {
			s.outdate()
		}
		s.known = k
		s.full = false
		if gone {
			s.list = want.List
			s.trust = want.Trust
			s.sure = true
		}
	})
}

// outdate notes that the reports are about an earlier list, until there are others.
func (s *status) outdate() {
	for name, r := range s.reports {
		r.Outdated = true
		s.reports[name] = r
	}
}

// plan notes what is still to come.
func (s *status) plan(p *plan) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.urgent = p.urgent
	s.renews = p.renews
	s.reports = p.reports
	maps.Copy(s.made, p.right)
	for name, r := range s.failed {
		s.blame(name, r)
	}
}

// recordNoFiles notes that there are no files.
func (s *status) recordNoFiles(want Want) {
	s.change(func() {
		s.known = nil
		s.list = cluster.Digest{}
		s.trust = want.Trust
		s.sure = want.List.IsZero()
		s.full = s.sure
		s.urgent = false
		s.renews = time.Time{}
		s.reports = nil
		s.made = map[string]made{}
	})
}

// put notes what the files of a grant were made of; nil: there are none.
func (s *status) put(grant string, m *made) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if m == nil {
		delete(s.made, grant)
		return
	}
	s.made[grant] = *m
}

// fail notes why a grant does not have what it should.
func (s *status) fail(grant string, err error) {
	var r rpc.GrantReport
	r.Problem, r.Cause = problemOf(err)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.failed != nil {
		s.failed[grant] = r
	}
	s.blame(grant, r)
}

// problemOf returns what a report says about an error.
func problemOf(err error) (problem, cause string) {
	if cluster.CodeOf(err) == cluster.CodeNotFound {
		cause = rpc.GrantCauseGroup
	}
	return err.Error(), cause
}

// blame adds a problem to the report about a grant.
func (s *status) blame(grant string, why rpc.GrantReport) {
	if r, ok := s.reports[grant]; ok {
		r.Problem, r.Cause = why.Problem, why.Cause
		s.reports[grant] = r
	}
}

// report notes that a grant has what it should.
func (s *status) report(r rpc.GrantReport) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.reports != nil {
		s.reports[r.Name] = r
	}
}

// ended notes the end of a turn, and reports whether there is something new to tell.
func (s *status) ended(err error) (news bool) {
	s.change(func() {
		was := s.trouble
		s.trouble = ""
		if err != nil { // two steps may say the same
			s.trouble = strings.Join(slices.Compact(strings.Split(err.Error(), "\n")), "\n")
		}
		news = s.trouble != was
		s.full = err == nil && s.sure
		if err == nil {
			s.urgent = false
		}
	})
	return news
}

// files says what the files of each grant were made of.
func (s *status) files() map[string]made {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.made)
}

// follows reports whether the files follow what the map says. With full, nothing is missing.
func (s *status) follows(list, trust cluster.Digest, full bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sure && s.list == list && s.trust == trust && (s.full || !full)
}

// lacks reports whether a service of this node waits for something.
func (f *Follower) lacks() bool {
	want := f.cfg.Want()
	if !f.status.follows(want.List, want.Trust, false) {
		return true
	}
	f.status.mu.Lock()
	defer f.status.mu.Unlock()
	return f.status.urgent
}

// untilRenewal returns how long the files need no look.
func (f *Follower) untilRenewal() time.Duration {
	f.status.mu.Lock()
	defer f.status.mu.Unlock()
	if f.status.renews.IsZero() {
		return lookEvery
	}
	return min(lookEvery, max(time.Second, f.status.renews.Sub(f.cfg.Now())))
}
