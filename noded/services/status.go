package services

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/rpc"
)

// status records how far the grants' files are up to date with the map.
type status struct {
	changed task.Bell

	mu         sync.Mutex
	known      *known                     // grants being applied, perhaps incompletely; nil if none or unknown
	list       cluster.Digest             // digest of the grant list whose removals have been applied
	trust      cluster.Digest             // digest of the CA data whose revocations have been applied
	hasDigests bool                       // true if the fields list and trust are valid
	full       bool                       // true if the last update has also added all new files
	busy       bool                       // true while an update of the files is running
	urgent     bool                       // true if a service lacks usable files
	renews     time.Time                  // when the next certificate is due for renewal
	made       map[string]made            // what each grant's files were generated from, by grant name
	reports    map[string]rpc.GrantReport // current state of each grant, by name
	failed     map[string]rpc.GrantReport // failures in the current update; only Problem and Cause are set
	lastError  string                     // error text of the last update, or ""
}

// change calls do with s.mu held, and then wakes the goroutines that wait for a status change.
func (s *status) change(do func()) {
	s.mu.Lock()
	do()
	s.mu.Unlock()
	s.changed.Ring()
}

// begin records that an update of the grants' files has started, and clears the previous failures.
func (s *status) begin() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.busy = true
	s.failed = map[string]rpc.GrantReport{}
}

// end records that the update of the grants' files has finished.
func (s *status) end() { s.change(func() { s.busy = false }) }

// follow records k as the current grants. The parameter gone is true if all removals and
// revocations have been applied. Only then does the status take over the digests from the argument
// want.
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
			s.hasDigests = true
		}
	})
}

// outdate marks the reports of all grants as outdated, because they describe an earlier list of grants.
// The caller must hold s.mu.
func (s *status) outdate() {
	for name, r := range s.reports {
		r.Outdated = true
		s.reports[name] = r
	}
}

// plan copies the reports, the urgency and the next renewal time from p into the status. It keeps the
// failures that the current update has already recorded.
func (s *status) plan(p *plan) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.urgent = p.urgent
	s.renews = p.renews
	s.reports = p.reports
	maps.Copy(s.made, p.right)
	for name, r := range s.failed {
		s.setProblem(name, r)
	}
}

// recordNoFiles resets the status after the files of all grants have been removed.
func (s *status) recordNoFiles(want Want) {
	s.change(func() {
		s.known = nil
		s.list = cluster.Digest{}
		s.trust = want.Trust
		s.hasDigests = want.List.IsZero()
		s.full = s.hasDigests
		s.urgent = false
		s.renews = time.Time{}
		s.reports = nil
		s.made = map[string]made{}
	})
}

// put records m as the data from which a grant's files were generated. A nil m means that the files
// have been removed.
func (s *status) put(grant string, m *made) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if m == nil {
		delete(s.made, grant)
		return
	}
	s.made[grant] = *m
}

// fail records err as the reason why a grant's files could not be updated.
func (s *status) fail(grant string, err error) {
	var r rpc.GrantReport
	r.Problem, r.Cause = problemOf(err)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.failed != nil {
		s.failed[grant] = r
	}
	s.setProblem(grant, r)
}

// problemOf converts err into the Problem and Cause fields of an rpc.GrantReport.
func problemOf(err error) (problem, cause string) {
	if cluster.CodeOf(err) == cluster.CodeNotFound {
		cause = rpc.GrantCauseGroup
	}
	return err.Error(), cause
}

// setProblem copies the fields Problem and Cause from the parameter why into the grant's report, if
// such a report exists. The caller must hold s.mu.
func (s *status) setProblem(grant string, why rpc.GrantReport) {
	if r, ok := s.reports[grant]; ok {
		r.Problem, r.Cause = why.Problem, why.Cause
		s.reports[grant] = r
	}
}

// report stores r as the state of a grant whose files have been updated successfully.
func (s *status) report(r rpc.GrantReport) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.reports != nil {
		s.reports[r.Name] = r
	}
}

// ended records err as the result of an update of the grants' files. It reports whether the error text
// differs from that of the previous update.
func (s *status) ended(err error) (news bool) {
	s.change(func() {
		was := s.lastError
		s.lastError = ""
		if err != nil {
			// Drop repeated lines, because two steps may fail with the same error.
			s.lastError = strings.Join(slices.Compact(strings.Split(err.Error(), "\n")), "\n")
		}
		news = s.lastError != was

		s.full = err == nil && s.hasDigests
		if err == nil {
			s.urgent = false
		}
	})
	return news
}

// files returns, by grant name, a copy of the data from which each grant's files were generated.
func (s *status) files() map[string]made {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.made)
}

// follows reports whether the removals and revocations have been applied for a list of grants and for
// the service CAs' data. Both are identified by their digests. If the argument full is true, all new
// files must have been written, too.
func (s *status) follows(list, trust cluster.Digest, full bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.hasDigests && s.list == list && s.trust == trust && (s.full || !full)
}

// isUrgent reports whether an update is urgent: the map's grants have not been applied yet, or a service
// has no usable files.
func (f *Follower) isUrgent() bool {
	want := f.cfg.Want()
	if !f.status.follows(want.List, want.Trust, false) {
		return true
	}
	f.status.mu.Lock()
	defer f.status.mu.Unlock()
	return f.status.urgent
}

// untilRenewal returns the time until the next certificate renewal, but at least a second and at most
// recheckInterval.
func (f *Follower) untilRenewal() time.Duration {
	f.status.mu.Lock()
	defer f.status.mu.Unlock()
	if f.status.renews.IsZero() {
		return recheckInterval
	}
	return min(recheckInterval, max(time.Second, f.status.renews.Sub(f.cfg.Now())))
}
