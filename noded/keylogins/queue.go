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
	"rolekey/noded/loginreader/seen"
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

	// minOriginStep is the smallest change of Config.Origin that is worth a write of its own.
	minOriginStep = 100 * time.Millisecond
)

// Config holds the dependencies of a Queue.
type Config struct {
	// File is the path of the file that stores the queue. If it is empty, nothing is stored. RollbackFile is the path
	// of a copy for release 0.10.0. KeptFile is the path of the file that Keep writes.
	File, RollbackFile, KeptFile string

	Cluster cluster.UUID
	Boot    string // the machine's boot ID
	Log     *zap.Logger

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

	isContinued bool      // see IsContinued
	readTime    time.Time // the wall-clock time up to which release 0.10.0 had read this boot's journal, or zero

	disk diskState

	mu       sync.Mutex
	data     state
	isDirty  bool // true if data has a change that the next save must store
	isBehind bool // see SetBehind

	// open has the client endpoints of the connections that a revocation has found open, and the time at
	// which it first found each.
	open map[netip.AddrPort]time.Duration

	// clients has the client endpoint of each login in the queue whose Overlap can still change.
	clients map[remaining.Position]netip.AddrPort
}

// Add takes a login to the managed account, from any boot and in any order. It ignores a login that it has seen
// already, and one that used no public key. A login with an unknown public key is queued without a key, so that
// the master reports it as not checked.
func (q *Queue) Add(e system.Login) {
	if e.Method != "publickey" {
		return
	}

	q.mu.Lock()
	defer q.mu.Unlock()

	boot := q.data.openBoot(e.Boot)
	isLate := e.Monotonic < boot.Seen.FindEnd()
	if !boot.Seen.Add(seen.ID{At: e.Monotonic, PID: e.PID}) {
		return
	}

	// The journal counts in microseconds, so nanoseconds can tell apart entries with the same time.
	at := e.Monotonic + time.Duration(len(boot.Seen.ListAt(e.Monotonic)))
	l := rpc.KeyLogin{Position: remaining.Position{Boot: e.Boot, At: at}, Key: e.Key, From: e.From.Addr(), Time: e.Time.UTC()}
	for _, m := range boot.Enforced {
		if m.At <= at {
			l.Enforced = m.Version
		}
	}

	// For a login from before noded's start, use only what was known before the login. The master
	// compares the result with the login's age, and so notices if the machine was paused in between.
	origin := q.origin
	if e.Boot != q.cfg.Boot {
		origin = boot.Origin
	} else if at >= q.started {
		origin = q.updateOrigin()
		q.clients[l.Position] = e.From
	}
	if !origin.IsZero() {
		l.Estimate = origin.Add(at).UTC()
	}

	q.data.Logins = limitLogins(append(q.data.Logins, entry{l, isLate}))
	q.updateOverlaps()
	q.noteChange()
}

// noteChange has Run store the queue soon. The caller must hold q.mu.
func (q *Queue) noteChange() {
	q.isDirty = true
	task.Poke(q.modified)
}

// updateOrigin stores and returns the best known result of Config.Origin. The caller must hold q.mu.
//
// The first map that noded receives after its start may be old, which makes Config.Origin too early until
// the next beacon. So a slightly later origin from before the start is kept.
func (q *Queue) updateOrigin() time.Time {
	boot := q.data.openBoot(q.cfg.Boot)
	origin := q.cfg.Origin()
	lag := boot.Origin.Sub(origin)
	if !origin.IsZero() && (lag <= 0 || lag > maxOriginLag) {
		boot.Origin = origin
		q.isDirty = q.isDirty || lag.Abs() >= minOriginStep
	}
	return boot.Origin
}

// NoteEnforced records that sshd accepts only the keys of the map with the given version, and that the
// sessions of all other keys of the cluster have been ended.
func (q *Queue) NoteEnforced(version cluster.Version) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if version == q.findEnforced() {
		return
	}

	boot := q.data.openBoot(q.cfg.Boot)
	list := append(boot.Enforced, enforcement{version, q.cfg.Now()})
	boot.Enforced = list[max(0, len(list)-maxEnforcements):]
	q.isDirty = true
	q.updateOverlaps()

	// Without a stored origin, the master could not date this boot's logins after a crash and a reboot.
	if boot.Origin.IsZero() {
		q.noteChange()
	}
}

func (q *Queue) findEnforced() cluster.Version {
	if list := q.data.openBoot(q.cfg.Boot).Enforced; len(list) > 0 {
		return list[len(list)-1].Version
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
	enforced := q.data.openBoot(q.cfg.Boot).Enforced
	waiting := map[remaining.Position]netip.AddrPort{}
	for i := range q.data.Logins {
		l := &q.data.Logins[i]
		from, isWaiting := q.clients[l.Position]
		if !isWaiting {
			continue
		}

		found, wasOpen := q.open[from]
		next := slices.IndexFunc(enforced, func(m enforcement) bool { return m.At > l.At })
		switch {
		case wasOpen && found <= l.At && l.At-found <= openLifetime:
			// sshd may have checked the key before the revocation, and logged the login after it.
			l.Overlap = &rpc.Overlap{WasOpen: true}
			l.Enforced = cluster.Version{}
		case wasOpen && found > l.At:
			l.Overlap = &rpc.Overlap{Delay: found - l.At, WasOpen: true}
		case next >= 0:
			l.Overlap = &rpc.Overlap{Delay: enforced[next].At - l.At}
		default:
			waiting[l.Position] = from
			continue
		}
		q.noteChange()
	}
	q.clients = waiting
}
