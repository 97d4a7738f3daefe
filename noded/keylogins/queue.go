// Package keylogins keeps the logins to root's account until the master has examined them.
//
// The node does not decide whether a login used a revoked key, because it may have missed the
// revocation. It records what the master needs to date the login: the monotonic clock, the voters' time
// as the node knew it, and the maps that the node enforced before and after the login. No rate limit
// applies. All durations in this package are readings of the monotonic clock.
package keylogins

import (
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/internal/task"
	"rolekey/noded/system"
	"rolekey/rpc"
)

const (
	// maxEnforcements is how many of the latest maps the queue remembers. They are needed because the
	// journal delivers a login a moment after it has happened.
	maxEnforcements = 8

	// openLifetime is how long the queue remembers a connection that was open during a revocation. It is
	// longer than any login that the master treats as having raced with a revocation.
	openLifetime = time.Minute

	// maxOriginLag is how far Config.Origin may move back because of an old map. If it moves further, the
	// voters' clocks have been set back.
	maxOriginLag = 10 * time.Minute
)

// Config holds the dependencies of a Queue.
type Config struct {
	File string // path of the file that stores the queue; if empty, nothing is stored
	Boot string // the machine's boot ID
	Log  *zap.Logger

	Now func() time.Duration // reads the monotonic clock

	// Origin returns the time, by the voters' clocks, at which the monotonic clock was zero. It returns
	// the zero time if noded has received no map or beacon since it started.
	Origin func() time.Time
}

// Queue holds the logins that the master has not acknowledged. Its methods may be called concurrently.
type Queue struct {
	cfg      Config
	started  time.Duration // when noded started
	origin   time.Time     // the last result of Config.Origin before noded started, or zero
	modified chan struct{} // wakes Run
	progress task.Bell     // rings when isBehind may have changed

	mu   sync.Mutex
	data document

	// end is the time of the newest login that the journal had when noded began to follow it. It is
	// valid if isEndKnown is set.
	end        time.Duration
	isEndKnown bool

	// open has the client endpoints of the connections that a revocation has found open, and the time at
	// which it first found each.
	open map[netip.AddrPort]time.Duration

	// clients has the client endpoint of each login in the queue whose Overlap can still change.
	clients map[remaining.Position]netip.AddrPort
}

// enforcement records since when the node has enforced a map.
type enforcement struct {
	Version cluster.Version `json:"version"`
	At      time.Duration   `json:"at_ns"`
}

// Add takes one entry of the journal. Entries must come in order, and those that the queue has seen
// already are ignored. isRoot says whether the login was to the managed account.
func (q *Queue) Add(e system.Login, isRoot bool) {
	defer q.progress.Ring()
	q.mu.Lock()
	defer q.mu.Unlock()

	at, isNew := q.data.Read.advance(e)
	if !isNew || !isRoot || e.Key == "" {
		return
	}

	l := rpc.KeyLogin{Position: remaining.Position{Boot: q.cfg.Boot, At: at}, Key: e.Key, From: e.From.Addr(), Time: e.Time.UTC()}
	for _, m := range q.data.Enforced {
		if m.At <= at {
			l.Enforced = m.Version
		}
	}

	// For a login from before noded's start, use only what was known before the login. The master
	// compares the result with the login's age, and so notices if the machine was paused in between.
	origin := q.origin
	if at >= q.started {
		origin = q.updateOrigin()
		q.clients[l.Position] = e.From
	}
	if !origin.IsZero() {
		l.Estimate = origin.Add(at).UTC()
	}

	q.data.Logins = limitLogins(append(q.data.Logins, l))
	q.updateOverlaps()
	task.Poke(q.modified)
}

// updateOrigin stores and returns the best known result of Config.Origin. The caller must hold q.mu.
//
// The first map that noded receives after its start may be old, which makes Config.Origin too early until
// the next beacon. So a slightly later origin from before the start is kept.
func (q *Queue) updateOrigin() time.Time {
	origin := q.cfg.Origin()
	lag := q.data.Origin.Sub(origin)
	if !origin.IsZero() && (lag <= 0 || lag > maxOriginLag) {
		q.data.Origin = origin
	}
	return q.data.Origin
}

// NoteEnforced records that sshd accepts only the keys of the map with the given version, and that the
// sessions of all other keys of the cluster have been ended.
func (q *Queue) NoteEnforced(version cluster.Version) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if version == q.findEnforced() {
		return
	}

	list := append(q.data.Enforced, enforcement{version, q.cfg.Now()})
	q.data.Enforced = list[max(0, len(list)-maxEnforcements):]
	q.updateOverlaps()
}

func (q *Queue) findEnforced() cluster.Version {
	if n := len(q.data.Enforced); n > 0 {
		return q.data.Enforced[n-1].Version
	}
	return cluster.Version{}
}

// NoteOpen records the client endpoints of connections that are open during a revocation, and that began
// before sshd refused the revoked keys. The revocation ends those of them that used such a key.
func (q *Queue) NoteOpen(clients []netip.AddrPort) {
	q.mu.Lock()
	defer q.mu.Unlock()

	now := q.cfg.Now()
	maps.DeleteFunc(q.open, func(_ netip.AddrPort, at time.Duration) bool { return now-at > openLifetime })
	for _, from := range clients {
		if _, isKnown := q.open[from]; !isKnown && from.IsValid() {
			q.open[from] = now
		}
	}
	q.updateOverlaps()
}

// updateOverlaps sets the field Overlap of the logins that a map has followed. The caller must hold q.mu.
func (q *Queue) updateOverlaps() {
	waiting := map[remaining.Position]netip.AddrPort{}
	for i := range q.data.Logins {
		l := &q.data.Logins[i]
		from, isWaiting := q.clients[l.Position]
		if !isWaiting {
			continue
		}

		found, wasOpen := q.open[from]
		next := slices.IndexFunc(q.data.Enforced, func(m enforcement) bool { return m.At > l.At })
		switch {
		case wasOpen && found <= l.At && l.At-found <= openLifetime:
			// sshd may have checked the key before the revocation, and logged the login after it.
			l.Overlap = &rpc.Overlap{WasOpen: true}
			l.Enforced = cluster.Version{}
		case wasOpen && found > l.At:
			l.Overlap = &rpc.Overlap{Delay: found - l.At, WasOpen: true}
		case next >= 0:
			l.Overlap = &rpc.Overlap{Delay: q.data.Enforced[next].At - l.At}
		default:
			waiting[l.Position] = from
			continue
		}
		task.Poke(q.modified)
	}
	q.clients = waiting
}

// limitLogins removes one login if list has more than rpc.MaxKeyLogins. It shortens the longest series
// of logins with the same key and address, and keeps the first and the last of that series. So a flood
// of logins cannot hide another key, and stays counted.
func limitLogins(list []rpc.KeyLogin) []rpc.KeyLogin {
	if len(list) <= rpc.MaxKeyLogins {
		return list
	}

	type client struct {
		key  string
		from netip.Addr
	}
	series := map[client][]int{}
	var longest []int
	for i, l := range list {
		c := client{l.Key, l.From}
		series[c] = append(series[c], i)
		if len(series[c]) > len(longest) {
			longest = series[c]
		}
	}

	if len(longest) < 3 {
		// No series can be shortened. Replace the two oldest logins by one without a key.
		list[1].Key = ""
		return slices.Delete(list, 0, 1)
	}

	dropped, next := longest[1], longest[2]
	list[next].Omitted += 1 + list[dropped].Omitted
	return slices.Delete(list, dropped, dropped+1)
}
