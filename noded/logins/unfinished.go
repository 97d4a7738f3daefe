package logins

import (
	"context"
	"maps"
	"slices"
	"time"

	"rolekey/internal/slack"
	"rolekey/internal/wake"
	"rolekey/noded/processes"
	"rolekey/rpc"
)

// A login may have passed with a key before its revocation, and still wait for a second factor. sshd
// tells the key only when it lets the client in, so sweeps go on until the login is decided.

const (
	watchPause = 250 * time.Millisecond // between these sweeps
	watchAfter = 2 * time.Second        // for sshd's file, which follows the decision

	decisionWait = time.Second // the longest time that a report waits for sshd to decide new logins
)

// isUnfinished reports whether sshd has not decided the login.
func (l *login) isUnfinished() bool { return !l.isAuthenticated() && l.logged == nil }

// watchUnfinished makes the sweeps go on if an unfinished login may have a revoked key, or one
// whose entry is not overdue yet.
func (s *Sessions) watchUnfinished(v survey) {
	awaitsLookup := func(l *login) bool { return s.awaitsEntry(l) && v.taken-l.findEarliestFileTime() <= entryDelay }
	if len(s.listUnfinished(v)) > 0 || slices.ContainsFunc(v.logins, awaitsLookup) {
		s.watchUntil.Store(int64(processes.SinceBoot() + watchAfter))
	}
}

func (s *Sessions) isWatching() bool {
	return processes.SinceBoot() < time.Duration(s.watchUntil.Load())
}

// listUnfinished returns the unfinished logins that began while sshd accepted keys that are revoked.
func (s *Sessions) listUnfinished(v survey) (list []rpc.SSHConnection) {
	for _, l := range v.logins {
		if doubts := s.record.findDoubts(l.name()); l.isUnfinished() && len(doubts) > 0 {
			c := l.describeConnection()
			c.Possible = slices.Sorted(maps.Keys(doubts))
			list = append(list, c)
		}
	}
	return list
}

// surveyDecided is surveyOpen, but gives sshd until the deadline to decide the new logins that a report
// would list as unfinished. Probes, noded's own among them, and the logins of programs look like a login
// that waits for a second factor, but they end or are identified without anybody's input. The journal
// gets the same time.
func (s *Sessions) surveyDecided(ctx context.Context, deadline time.Time) (survey, error) {
	limit, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	for {
		v, err := s.surveyOpen(ctx)
		if err != nil || !slices.ContainsFunc(v.logins, s.mayBeDecidedSoon) || wake.Pause(limit, personPause, nil) != nil {
			return v, err
		}
	}
}

// mayBeDecidedSoon reports whether a login may have a revoked key, and sshd or the journal may be about to tell.
func (s *Sessions) mayBeDecidedSoon(l *login) bool {
	isNew := processes.SinceBoot()-l.findStartTime() < slack.Add(withPeople.age)
	awaitsMethod := l.several && (l.isUnfinished() || l.id.certainty == unidentified) && len(s.record.findDoubts(l.name())) > 0
	return (isNew && awaitsMethod) || s.awaitsEntry(l)
}

// awaitsEntry reports whether a login has outlived a revocation, and only the journal can clear it.
func (s *Sessions) awaitsEntry(l *login) bool {
	return l.guessed && l.isAuthenticated() && len(s.record.findDoubts(l.name())) > 0
}
