// Package tally decides which logins get a line of their own in the audit log and which are counted, and
// recognizes the logins that the log has already. It does no I/O, and knows only the times of the logins.
//
// A login is given as the audit.SSHLogin event that it would have on its own.
package tally

import (
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/audit"
)

const (
	// The allowance of each key is burst lines at once, and one more per interval. Keys do not share it, so a flood
	// of logins cannot displace the lines of another key.
	burst    = 60
	interval = 10 * time.Second

	// maxAddresses is the largest number of addresses in one count. It keeps the line below audit.MaxLine.
	maxAddresses = 128

	// pruneFrom is the number of keys from which Tally forgets those that have their whole allowance again.
	pruneFrom = 256
)

// credential is what has an allowance. key is empty for logins without a known key.
type credential struct{ method, key string }

// series identifies the logins that one line can stand for.
type series struct {
	credential
	person, actor, certificate, serial string
}

func identifySeries(e audit.Event) series {
	return series{credential{e.Op, e.After["key"]}, e.Person, e.Actor, e.After["certificate"], e.After["serial"]}
}

// count holds logins of one series that have no line yet.
type count struct {
	last   audit.Event
	first  time.Time
	others int64 // the number of logins apart from last
	from   []string
}

// Tally holds the allowances and the unwritten counts. The zero Tally is ready to use.
type Tally struct {
	refilled map[credential]time.Time // when each credential has its whole allowance again
	pruneAt  int
	counts   map[series]*count
}

// Add takes a login, and returns the events that are to be written now.
func (t *Tally) Add(login audit.Event) (events []audit.Event) {
	if t.counts == nil {
		t.refilled = map[credential]time.Time{}
		t.counts = map[series]*count{}
	}

	s := identifySeries(login)
	if t.takeAllowance(s.credential, login.Time) {
		return []audit.Event{login}
	}

	c := t.counts[s]
	if c != nil && !c.hasRoomFor(login) {
		events = append(events, c.describe())
		c = nil
	}
	if c == nil {
		c = &count{last: login, first: login.Time, others: -1}
		t.counts[s] = c
	}

	c.add(login)
	return events
}

// HasCounts reports whether Drain would return events.
func (t *Tally) HasCounts() bool { return len(t.counts) > 0 }

// Drain ends all counts, and returns their events, the oldest first.
func (t *Tally) Drain() (events []audit.Event) {
	for _, c := range t.counts {
		events = append(events, c.describe())
	}
	clear(t.counts)

	slices.SortFunc(events, func(a, b audit.Event) int { return a.Time.Compare(b.Time) })
	return events
}

// takeAllowance reports whether a login at the given time gets a line of its own.
func (t *Tally) takeAllowance(c credential, at time.Time) bool {
	if len(t.refilled) > max(t.pruneAt, pruneFrom) {
		maps.DeleteFunc(t.refilled, func(_ credential, refilled time.Time) bool { return !refilled.After(at) })
		t.pruneAt = 2 * len(t.refilled)
	}

	// The upper limit matters after the clock was set back.
	used := min(max(t.refilled[c].Sub(at), 0), burst*interval)
	isAllowed := used+interval <= burst*interval
	if isAllowed {
		used += interval
	}

	t.refilled[c] = at.Add(used)
	return isAllowed
}

func (c *count) hasRoomFor(login audit.Event) bool {
	span := cluster.PickLater(c.last.Time, login.Time).Sub(cluster.PickEarlier(c.first, login.Time))
	return span <= audit.MaxCountSpan && len(c.from) < maxAddresses
}

func (c *count) add(login audit.Event) {
	c.others++
	c.first = cluster.PickEarlier(c.first, login.Time)
	if !login.Time.Before(c.last.Time) {
		c.last = login
	}

	if client, err := netip.ParseAddrPort(login.Remote); err == nil && !slices.Contains(c.from, client.Addr().String()) {
		c.from = append(c.from, client.Addr().String())
	}
}

// describe returns the event of the last login, extended by the others if there are any.
func (c *count) describe() audit.Event {
	e := c.last
	if c.others == 0 {
		return e
	}

	e.Count = c.others
	e.After = audit.Values{"first": audit.FormatTime(c.first), "last": audit.FormatTime(e.Time)}
	maps.Copy(e.After, c.last.After)
	if len(c.from) > 0 {
		e.After["from"] = strings.Join(c.from, ",")
	}
	return e
}
