package logins

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"rolekey/internal/safetext"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/noded/system"
	"rolekey/rpc"
)

// Limits on the size of the result of Report.
const (
	maxConnections = 2048
	maxCountedKeys = 256
	maxPossible    = 32 // a connection with more possible keys is reported as unidentified
)

// logoutWait is the time that sshd gets to close a connection.
const logoutWait = 500 * time.Millisecond

// Report lists the authenticated SSH connections to the managed account, and the processes that closed
// connections have left running. It first ends any connection that turns out to have used a revoked
// key.
func (s *Sessions) Report(ctx context.Context) rpc.LoginsReport {
	deadline := time.Now().Add(slack.Add(decisionWait))
	out := s.makeReport(ctx, deadline)
	if s.noteUnknown(out) && task.Pause(ctx, logoutWait, nil) == nil {
		// The report has a new connection or session with an unknown key. Somebody may just have been
		// logging in or out, so check again after the delay.
		out = s.makeReport(ctx, deadline)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	out.Ended = maps.Clone(s.endedByKey)
	return out
}

// noteUnknown stores which sessions and connections in r are unidentified, and reports whether any of
// them is new since the previous call.
func (s *Sessions) noteUnknown(r rpc.LoginsReport) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	earlier := s.unknown
	s.unknown = nil
	for _, l := range r.Unknown {
		s.unknown = append(s.unknown, l.Session)
	}
	for _, c := range r.Connections {
		if c.Key == "" && c.Method == "" {
			s.unknown = append(s.unknown, fmt.Sprint("process ", c.PID))
		}
	}

	return slices.ContainsFunc(s.unknown, func(name string) bool { return !slices.Contains(earlier, name) })
}

// countEnded increments the number of connections that were ended because of one revoked key or node.
// The parameter key is the key's fingerprint or the node's UUID.
//
// Each connection is counted once, even if it has to be ended twice. That can happen if sshd forks a
// process after noded has listed the processes, and the new process forks again.
func (s *Sessions) countEnded(key string, conn system.Connection) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if conn.Remote.IsValid() && slices.Contains(s.counted, conn.Link()) {
		return
	}
	s.counted = append(s.counted[max(0, len(s.counted)-maxConnections):], conn.Link())
	if len(s.endedByKey) >= maxCountedKeys {
		clear(s.endedByKey)
	}
	if key != "" {
		s.endedByKey[key]++
	}
}

func (s *Sessions) makeReport(ctx context.Context, deadline time.Time) rpc.LoginsReport {
	out := rpc.LoginsReport{Connections: []rpc.SSHConnection{}, Boot: s.record.data.Boot}
	v, err := s.scanDecided(ctx, deadline)
	if err != nil {
		out.Problems = []string{"cannot list SSH connections: " + safetext.Line(err.Error())}
		return out
	}

	for _, l := range v.logins {
		if s.awaitsEntry(l) {
			l.id = identity{}
		}
		if !l.isUnfinished() {
			out.Connections = append(out.Connections, l.describeConnection())
		}
	}
	slices.SortFunc(out.Connections, func(a, b rpc.SSHConnection) int { return cmp.Or(a.Since.Compare(b.Since), a.PID-b.PID) })

	if v.sshd.SeveralMethods {
		out.Unfinished = s.listUnfinished(v)
	}

	left := s.listLeftovers(ctx, v, false)
	out.Problems, out.Unchecked = left.problems, left.unchecked
	for _, l := range left.list {
		if l.Key == "" {
			out.Unknown = append(out.Unknown, l)
		} else {
			out.Leftovers = append(out.Leftovers, l)
		}
	}

	if n := len(out.Connections); n > maxConnections {
		out.Connections = out.Connections[:maxConnections]
		out.Problems = append(out.Problems, fmt.Sprintf("only the oldest %d of %d SSH connections are listed", maxConnections, n))
	}

	return out
}

// scanOpen ends the revoked logins, waits up to logoutWait for their processes to exit, and returns a
// snapshot of the remaining logins.
func (s *Sessions) scanOpen(ctx context.Context) (snapshot, error) {
	limit, cancel := slack.WithTimeout(ctx, logoutWait)
	defer cancel()
	for {
		v, err := s.endAndScan(ctx)
		if err != nil || v.dying == 0 || task.Pause(limit, cleanupRetry, nil) != nil {
			return v, err
		}
	}
}

func (s *Sessions) endAndScan(ctx context.Context) (snapshot, error) {
	s.cleanupLock.Lock()
	defer s.cleanupLock.Unlock()
	v, err := s.takeSnapshot(ctx, system.FindLook(ctx))
	if err == nil {
		s.endRevoked(ctx, s.copyPending(), v)
		v.logins = slices.DeleteFunc(v.logins, s.isDying)
		v.dying = len(s.ended)
		v.hangups = s.hangups
	}
	return v, err
}

func (l *login) describeConnection() rpc.SSHConnection {
	c := rpc.SSHConnection{PID: l.findOldestProcess().PID, From: l.conn.Remote, Since: convertToWallTime(l.findStartTime()).UTC().Truncate(time.Millisecond)}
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
