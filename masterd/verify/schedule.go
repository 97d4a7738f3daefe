package verify

import (
	"cmp"

	"rolekey/cluster"
	"rolekey/internal/task"
)

// Bounds of attempts at once. A sshd drops connections at random beyond its
// MaxStartups, and the administrator's own logins count towards that limit.
const (
	atOnceTo   = 2 // to one sshd, from the whole cluster
	atOnceFrom = 8 // by one node
)

// kind tells whether an attempt must succeed. The two kinds are judged separately,
// because a firewall may block only one of them.
type kind int

const (
	authorized kind = iota
	unauthorized
	kinds
)

// attempt is a call or login that one node tries with another.
type attempt struct {
	kind     kind
	from, to cluster.NodeID
	run      func() verdict
	skip     func(why skipReason) // called if the attempt is skipped
}

// skipReason says why an attempt is not made.
type skipReason int

const (
	noAnswer skipReason = iota + 1
	sourceGone
	sourceSilent
	unknownProbe
)

func (r skipReason) String() string {
	return map[skipReason]string{
		noAnswer:     "it did not answer in time, so there was no other attempt",
		sourceGone:   "the node cannot make attempts",
		sourceSilent: "the node no longer answers",
		unknownProbe: "its release cannot make such attempts; upgrade it",
	}[r]
}

// verdict tells what the result of an attempt means for later ones of its kind.
type verdict struct {
	fromGone skipReason // why to skip all other attempts of from, or zero
	toGone   skipReason // why to skip all other attempts with to, or zero
}

// runAttempts makes all attempts, as many at the same time as the limits allow, and returns
// when all have ended. If a node does not answer, it skips the other attempts with it.
// Attempts that must fail are last in the list, and begin when all others have begun.
func runAttempts(list []attempt) {
	s := scheduler{list: list, done: make(chan attemptResult), from: map[cluster.NodeID]*endpoint{}, to: map[cluster.NodeID]*endpoint{}}
	for _, a := range list {
		if s.from[a.from] == nil {
			s.from[a.from] = &endpoint{room: atOnceFrom}
		}
		if s.to[a.to] == nil {
			s.to[a.to] = &endpoint{room: atOnceTo}
		}
	}
	for s.startAttempts(); s.running > 0; s.startAttempts() {
		e := <-s.done
		s.running--
		from, to := s.findEndpoints(e.index)
		kind := list[e.index].kind
		from.releaseSlot(kind, e.verdict.fromGone)
		to.releaseSlot(kind, e.verdict.toGone)
		s.resumeQueue(from)
		s.resumeQueue(to)
	}
	s.work.Wait()
}

type scheduler struct {
	list     []attempt
	next     int // the first attempt that was never tried to start
	waiting  int // attempts that must succeed and wait for a place
	running  int
	work     task.Fanout
	from, to map[cluster.NodeID]*endpoint
	done     chan attemptResult
}

// endpoint is a node as the source or the target of attempts.
type endpoint struct {
	room  int               // how many more may run
	queue []int             // attempts that wait for room
	gone  [kinds]skipReason // why attempts are skipped
}

func (p *endpoint) releaseSlot(k kind, gone skipReason) {
	p.room++
	p.gone[k] = cmp.Or(p.gone[k], gone)
}

func (s *scheduler) findEndpoints(i int) (from, to *endpoint) {
	return s.from[s.list[i].from], s.to[s.list[i].to]
}

// startAttempts starts the attempts that were never tried, up to those that must wait for others.
func (s *scheduler) startAttempts() {
	for ; s.next < len(s.list) && (s.waiting == 0 || s.list[s.next].kind == authorized); s.next++ {
		s.tryAttempt(s.next)
	}
}

// resumeQueue starts attempts that wait for this place. Thousands may wait, so it looks at no more
// than have room.
func (s *scheduler) resumeQueue(p *endpoint) {
	for p.room > 0 && len(p.queue) > 0 {
		i := p.queue[0]
		p.queue = p.queue[1:]
		if s.list[i].kind == authorized {
			s.waiting--
		}
		s.tryAttempt(i)
	}
}

// tryAttempt starts an attempt, skips it, or lets it wait for the place that has no room.
func (s *scheduler) tryAttempt(i int) {
	a := s.list[i]
	from, to := s.findEndpoints(i)
	if gone := cmp.Or(from.gone[a.kind], to.gone[a.kind]); gone != 0 {
		a.skip(gone)
		return
	}

	for _, p := range []*endpoint{from, to} {
		if p.room == 0 {
			p.queue = append(p.queue, i)
			if a.kind == authorized {
				s.waiting++
			}
			return
		}
	}

	from.room--
	to.room--
	s.running++
	s.work.Go(func() {
		e := attemptResult{index: i}
		defer func() { s.done <- e }() // also after a panic, which runAttempts passes on
		e.verdict = a.run()
	})
}

type attemptResult struct {
	index   int
	verdict verdict
}
