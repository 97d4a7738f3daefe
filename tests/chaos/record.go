package chaos

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"rolekey/masterd/rapi/wire"
	"rolekey/tests/chaos/judge"
)

// record collects the history. Any goroutine may add to it.
type record struct {
	mu      sync.Mutex
	history judge.History
	pending map[int]string // index of a command without an answer: the id of its request
	steps   map[string]int // how many commands, faults and calls there were
	notes   []string       // faults, for people
}

func (r *record) op(o judge.Op, request string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if o.Answer == judge.Unknown {
		r.pending[len(r.history.Ops)] = request
	}
	r.history.Ops = append(r.history.Ops, o)
	r.steps["commands "+string(o.Answer)]++
	if o.Value == judge.Joined && o.Answer == judge.Done {
		r.steps["nodes added again"]++
	}
}

// last returns the latest command, as a line for people.
func (r *record) last() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.history.Ops[len(r.history.Ops)-1].String()
}

func (r *record) look(l judge.Look) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.history.Looks = append(r.history.Looks, l)
	r.steps["readings"]++
}

func (r *record) addListing(l judge.Listing) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.history.Listings = append(r.history.Listings, l)
	r.steps["lists"]++
}

func (r *record) credential(c judge.Credential) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !slices.ContainsFunc(r.history.Credentials, func(o judge.Credential) bool { return o.ID == c.ID }) {
		r.history.Credentials = append(r.history.Credentials, c)
	}
}

func (r *record) call(c judge.Call) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.history.Calls = append(r.history.Calls, c)
	if what := c.Way + " refused"; c.Accepted {
		r.steps[c.Way+" accepted"]++
	} else {
		r.steps[what]++
	}
}

func (r *record) note(text, kind string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.notes = append(r.notes, text)
	r.steps[kind]++
}

// restore notes that a disk was put back to an older copy.
func (r *record) restore(o judge.Restore) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.history.Restores = append(r.history.Restores, o)
	r.notes = append(r.notes, fmt.Sprintf("%9.3f disk of %s put back to %.3f", o.At.Seconds(), o.Node, o.From.Seconds()))
	r.steps["restored disks"]++
}

// resolve gives the commands whose answer was lost the outcome of their jobs. A command without a
// job keeps its unknown outcome.
func (r *record) resolve(jobs []wire.JobHead, now time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i, id := range r.pending {
		for _, j := range jobs {
			if j.RequestID == id {
				r.history.Ops[i].Answer, r.history.Ops[i].End = answerOf(j.Status), now
			}
		}
	}
}

func answerOf(status string) judge.Answer {
	switch status {
	case "success":
		return judge.Done
	case "error", "canceled":
		return judge.Failed
	}
	return judge.Unknown
}

// lateOf converts the nodes that a job names, with times since the start of the run.
func lateOf(list []wire.Unreachable, start time.Time) (late []judge.Late) {
	since := func(t *time.Time) *time.Duration {
		if t == nil {
			return nil
		}
		return new(t.Sub(start))
	}
	for _, u := range list {
		late = append(late, judge.Late{Node: short(u.Node), RPC: since(u.RPCUntil), SSH: since(u.SSHUntil), Service: since(u.GrantsUntil)})
	}
	return late
}
