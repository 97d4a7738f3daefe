package logins

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"rolekey/internal/safetext"
	"rolekey/internal/slack"
	"rolekey/internal/wake"
	"rolekey/rpc"
)

// Bounds of a report.
const (
	maxConnections = 2048
	maxPossible    = 32 // keys of one connection; with more it counts as unidentified
)

// Report lists the account's authenticated connections, and what ended ones left running. Before
// that it ends those that turn out to have a revoked key.
func (s *Sessions) Report(ctx context.Context) rpc.LoginsReport {
	out := rpc.LoginsReport{Connections: []rpc.SSHConnection{}}
	v, err := s.surveyOpen(ctx)
	if err != nil {
		out.Problems = []string{"cannot list SSH connections: " + safetext.Line(err.Error())}
		return out
	}
	for _, l := range v.logins {
		if l.passed() || l.logged != nil {
			out.Connections = append(out.Connections, l.describeConnection())
		}
	}
	slices.SortFunc(out.Connections, func(a, b rpc.SSHConnection) int { return cmp.Or(a.Since.Compare(b.Since), a.PID-b.PID) })
	out.Leftovers, out.Problems = s.listLeftovers(ctx, v, false)
	if n := len(out.Connections); n > maxConnections {
		out.Connections = out.Connections[:maxConnections]
		out.Problems = append(out.Problems, fmt.Sprintf("only the oldest %d of %d SSH connections are listed", maxConnections, n))
	}
	return out
}

// surveyOpen ends the logins that are revoked, waits until their processes are gone, and returns
// the others.
func (s *Sessions) surveyOpen(ctx context.Context) (survey, error) {
	limit, cancel := slack.WithTimeout(ctx, hangupWait)
	defer cancel()
	for {
		v, err := s.endAndSurvey(ctx)
		if err != nil || v.dying == 0 || wake.Pause(limit, sweepRetry, nil) != nil {
			return v, err
		}
	}
}

func (s *Sessions) endAndSurvey(ctx context.Context) (survey, error) {
	s.sweeping.Lock()
	defer s.sweeping.Unlock()
	v, err := s.takeSurvey(ctx)
	if err == nil {
		s.endRevoked(ctx, s.revoked(), v)
		v.logins = slices.DeleteFunc(v.logins, func(l *login) bool { return s.ended[l.name()] })
		v.dying, v.lastEnd = len(s.ended), s.lastEnd
	}
	return v, err
}

func (l *login) describeConnection() rpc.SSHConnection {
	c := rpc.SSHConnection{PID: l.first().PID, From: l.conn.Remote, Since: clockTime(l.began()).UTC().Truncate(time.Millisecond)}
	switch keys := l.id.keys; {
	case l.id.certainty == unidentified, len(keys) > maxPossible:
	case l.id.certainty == exact && len(keys) == 1:
		c.Key = keys[0]
	case len(keys) > 0:
		c.Possible = slices.Sorted(slices.Values(keys))
	default:
		c.Method = l.id.method
	}
	return c
}
