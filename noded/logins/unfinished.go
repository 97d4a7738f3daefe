package logins

import (
	"maps"
	"slices"
	"time"

	"rolekey/noded/processes"
	"rolekey/rpc"
)

// A login may have passed with a key before its revocation, and still wait for a second factor. sshd
// tells the key only when it lets the client in, so sweeps go on until the login is decided.

const (
	watchPause = 250 * time.Millisecond // between these sweeps
	watchAfter = 2 * time.Second        // for sshd's file, which follows the decision
)

// isUnfinished reports whether sshd has not decided the login.
func (l *login) isUnfinished() bool { return !l.passed() && l.logged == nil }

// watchUnfinished makes the sweeps go on if an unfinished login may have a revoked key.
func (s *Sessions) watchUnfinished(v survey) {
	if len(s.listUnfinished(v)) > 0 {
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
