package logins

import (
	"context"
	"maps"
	"slices"
	"time"

	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/noded/system"
	"rolekey/rpc"
)

// A login may have passed the key check before the key was revoked, and still be waiting for a second
// factor. sshd reveals the key only when authentication is complete, so noded keeps checking such an
// unfinished login until sshd has accepted or rejected it.

const (
	// watchPause is the polling interval while an unfinished login may have used a revoked key.
	watchPause = 250 * time.Millisecond

	// watchAfter is how long polling continues after an unfinished login was last seen, because sshd
	// writes the auth file only after it has accepted the login.
	watchAfter = 2 * time.Second

	// decisionWait is the longest time that a report waits for sshd to accept or reject new logins.
	decisionWait = time.Second
)

// isUnfinished reports whether the login is still authenticating: neither its processes nor the journal
// show that sshd has accepted it.
func (l *login) isUnfinished() bool { return !l.isAuthenticated() && l.logged == nil }

// watchUnfinished keeps the search for revoked logins running for the duration watchAfter, if the key
// of a suspect login may soon be known. A login in v is suspect if it may have used a revoked key. The
// key may soon be known in two cases: the login is still authenticating, or its journal entry is
// missing but not yet overdue.
func (s *Sessions) watchUnfinished(v snapshot) {
	awaitsLookup := func(l *login) bool { return s.awaitsEntry(l) && v.taken-l.findEarliestFileTime() <= entryDelay }
	if len(s.listUnfinished(v)) > 0 || slices.ContainsFunc(v.logins, awaitsLookup) {
		s.watchUntil.Store(int64(system.SinceBoot() + watchAfter))
	}
}

func (s *Sessions) isWatching() bool {
	return system.SinceBoot() < time.Duration(s.watchUntil.Load())
}

// listUnfinished returns the logins that are still authenticating and may have used a revoked key. Such
// a login began while sshd still accepted the key. Each item lists the keys in question in its field
// Possible.
func (s *Sessions) listUnfinished(v snapshot) (list []rpc.SSHConnection) {
	for _, l := range v.logins {
		if possibleKeys := s.record.findPossibleKeys(l.name()); l.isUnfinished() && len(possibleKeys) > 0 {
			c := l.describeConnection()
			c.Possible = slices.Sorted(maps.Keys(possibleKeys))
			list = append(list, c)
		}
	}
	return list
}

// scanDecided is like scanOpen, but waits until deadline for new logins to finish authenticating,
// and for expected journal entries. Probes (including noded's own) and automated logins briefly look
// like a login that waits for a second factor. They close or become identified on their own, so waiting
// keeps them from being reported as unfinished.
func (s *Sessions) scanDecided(ctx context.Context, deadline time.Time) (snapshot, error) {
	limit, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	for {
		v, err := s.scanOpen(ctx)
		if err != nil || !slices.ContainsFunc(v.logins, s.mayBeDecidedSoon) || task.Pause(limit, personPause, nil) != nil {
			return v, err
		}
	}
}

// mayBeDecidedSoon reports whether l may have used a revoked key, and sshd or the journal may be about
// to reveal which key it used.
func (s *Sessions) mayBeDecidedSoon(l *login) bool {
	isNew := system.SinceBoot()-l.findStartTime() < slack.Add(personGrace.age)
	awaitsMethod := l.severalMethods && (l.isUnfinished() || l.id.certainty == unidentified) && len(s.record.findPossibleKeys(l.name())) > 0
	return (isNew && awaitsMethod) || s.awaitsEntry(l)
}

// awaitsEntry reports whether the login l was open during a revocation and its journal entry is still
// expected. The entry would show whether the login used a revoked key.
func (s *Sessions) awaitsEntry(l *login) bool {
	return l.guessed && l.isAuthenticated() && len(s.record.findPossibleKeys(l.name())) > 0
}
