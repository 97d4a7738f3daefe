package tally

import (
	"slices"
	"time"

	"rolekey/internal/report/audit"
)

// lineID identifies the login that a line names: by its time in microseconds, and by sshd's process.
type lineID struct {
	time   int64
	target string
}

// loggedCount is a line that also stands for other logins.
type loggedCount struct {
	credential
	first, last time.Time
	left        int64 // the number of its other logins that Claim has not met yet
}

// Logged recognizes the logins that lines of the audit log stand for. The zero Logged knows no line.
type Logged struct {
	lines    map[lineID]bool
	counts   []loggedCount
	isSorted bool // true if counts is sorted by the field last
}

// AddLine adds an audit.SSHLogin line. It ignores a line that it has already.
func (l *Logged) AddLine(line audit.Line) {
	id := lineID{line.Time.UnixMicro(), line.Target}
	if l.lines[id] {
		return
	}
	if l.lines == nil {
		l.lines = map[lineID]bool{}
	}
	l.lines[id] = true

	// A count of release 0.10.0 has no times, so its logins cannot be recognized.
	if first := line.After.ParseTime("first"); line.Count > 0 && !first.IsZero() {
		l.counts = append(l.counts, loggedCount{credential{line.Op, line.After["key"]}, first, line.Time, line.Count})
		l.isSorted = false
	}
}

// Claim reports whether a line stands for the login. Call it once for each login, the oldest first. A count stands
// for no more logins than it has counted, because noded may have missed others between its first and its last.
//
// A login without a key matches a count with any key, because the evidence for the key before a second factor
// ends with the connection.
func (l *Logged) Claim(login audit.Event) bool {
	if l.lines[lineID{login.Time.UnixMicro(), login.Target}] {
		return true
	}

	if !l.isSorted {
		slices.SortFunc(l.counts, func(a, b loggedCount) int { return a.last.Compare(b.last) })
		l.isSorted = true
	}

	key := login.After["key"]
	i, _ := slices.BinarySearchFunc(l.counts, login.Time, func(c loggedCount, t time.Time) int { return c.last.Compare(t) })
	for ; i < len(l.counts) && l.counts[i].last.Sub(login.Time) <= audit.MaxCountSpan; i++ {
		c := &l.counts[i]
		isSameCredential := c.method == login.Op && (key == "" || c.key == key)
		if isSameCredential && c.left > 0 && !c.first.After(login.Time) {
			c.left--
			return true
		}
	}
	return false
}
