package verify

import (
	"cmp"

	"rolekey/cluster"
	"rolekey/internal/task"
)

// Concurrency limits for test logins and calls. sshd drops connections at random beyond its MaxStartups
// setting, and the administrator's own logins count towards that limit.
const (
	atOnceTo   = 2 // concurrent attempts against one target, from the whole cluster
	atOnceFrom = 8 // concurrent attempts made by one source node
)

// kind tells whether an attempt must succeed (authorized) or must be refused (unauthorized).
// Unresponsive nodes are tracked separately for each kind, because a firewall may block only one kind.
type kind int

const (
	authorized kind = iota
	unauthorized
	kinds
)

// attempt is a test call or test login from one node to another.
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
)

func (r skipReason) String() string {
	return map[skipReason]string{
		noAnswer:     "it did not answer in time, so there was no other attempt",
		sourceGone:   "the node cannot make attempts",
		sourceSilent: "the node no longer answers",
	}[r]
}

// verdict is returned by a finished attempt. It tells the scheduler whether to skip the remaining
// attempts of the same kind that have the same source or target.
type verdict struct {
	fromGone skipReason // if nonzero, the reason to skip further attempts from the same source
	toGone   skipReason // if nonzero, the reason to skip further attempts to the same target
}

// runAttempts runs the attempts in list concurrently, within the per-node limits, and returns when all
// have finished. Once a node fails to answer, its remaining attempts of that kind are skipped.
// Unauthorized attempts must come last in list, and start only after all authorized attempts have
// started.
func runAttempts(list []attempt) {
	s := scheduler{list: list, done: make(chan attemptResult), from: map[cluster.NodeID]*endpoint{}, to: map[cluster.NodeID]*endpoint{}}
	for _, a := range list {
		if s.from[a.from] == nil {
			s.from[a.from] = &endpoint{freeSlots: atOnceFrom}
		}
		if s.to[a.to] == nil {
			s.to[a.to] = &endpoint{freeSlots: atOnceTo}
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
	next     int // index of the first attempt in list not yet passed to tryAttempt
	waiting  int // number of authorized attempts queued for a free slot
	running  int
	work     task.Fanout
	from, to map[cluster.NodeID]*endpoint
	done     chan attemptResult
}

// endpoint holds the scheduling state of one node, either as a source or as a target of attempts.
type endpoint struct {
	freeSlots int               // number of free slots for concurrent attempts
	queue     []int             // indexes of the attempts that are waiting for a slot
	gone      [kinds]skipReason // per kind, the reason to skip this node's attempts, or zero
}

func (p *endpoint) releaseSlot(k kind, gone skipReason) {
	p.freeSlots++
	p.gone[k] = cmp.Or(p.gone[k], gone)
}

func (s *scheduler) findEndpoints(i int) (from, to *endpoint) {
	return s.from[s.list[i].from], s.to[s.list[i].to]
}

// startAttempts starts or queues the next attempts in s.list. It stops at the first unauthorized
// attempt as long as any authorized attempt is still queued.
func (s *scheduler) startAttempts() {
	for ; s.next < len(s.list) && (s.waiting == 0 || s.list[s.next].kind == authorized); s.next++ {
		s.tryAttempt(s.next)
	}
}

// resumeQueue retries the attempts that are queued at p. It stops as soon as p has no free slot, to
// avoid scanning a queue that may hold thousands of attempts.
func (s *scheduler) resumeQueue(p *endpoint) {
	for p.freeSlots > 0 && len(p.queue) > 0 {
		i := p.queue[0]
		p.queue = p.queue[1:]
		if s.list[i].kind == authorized {
			s.waiting--
		}
		s.tryAttempt(i)
	}
}

// tryAttempt starts attempt i if both its source and its target have a free slot, and otherwise queues
// it at the node that is busy. It skips the attempt if an earlier result has ruled out either node.
func (s *scheduler) tryAttempt(i int) {
	a := s.list[i]
	from, to := s.findEndpoints(i)
	if gone := cmp.Or(from.gone[a.kind], to.gone[a.kind]); gone != 0 {
		a.skip(gone)
		return
	}

	for _, p := range []*endpoint{from, to} {
		if p.freeSlots == 0 {
			p.queue = append(p.queue, i)
			if a.kind == authorized {
				s.waiting++
			}
			return
		}
	}

	from.freeSlots--
	to.freeSlots--
	s.running++
	s.work.Go(func() {
		e := attemptResult{index: i}
		defer func() { s.done <- e }() // signal completion even after a panic, which runAttempts propagates
		e.verdict = a.run()
	})
}

type attemptResult struct {
	index   int
	verdict verdict
}
