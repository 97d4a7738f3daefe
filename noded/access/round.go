package access

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/fault"
	"rolekey/internal/task"
	"rolekey/rpc"
)

// A round tests a set of keys against all listeners of sshd. No connection is opened after the round's
// deadline. But the first connection to a listener may stay open beyond the deadline. Closing that
// connection would waste the work that a slow sshd has done, and the same keys would need another
// connection.

// lateAnswerTime is how long a test connection to a slow sshd may stay open after the deadline, so that
// its answers can still be collected.
const lateAnswerTime = 15 * time.Second

var errNoAnswerYet = errors.New("it has not answered in time")

// outcome is the result of one round of testing keys against sshd. offers has one entry for each key.
type outcome struct {
	offers []rpc.KeyOffer
	gaps   []fault.Unchecked
	// finish is non-nil if connections to sshd are still open, and must then be called. It waits for
	// their answers until the context ends, closes them, and returns the final outcome.
	finish func(context.Context) outcome
}

// exchange tracks the test of a set of keys against one sshd listener.
type exchange struct {
	endpoint string
	cancel   context.CancelFunc
	done     chan struct{} // closed once reply and err are set
	reply    reply
	err      error
}

// offerKeys tests keys against every sshd listener in list, and returns the answers received by the
// time ctx ends.
func (o *Offers) offerKeys(ctx context.Context, list targetList, keys []cluster.SSHKey) outcome {
	o.mu.Lock()
	earlier := maps.Clone(o.answers)
	o.mu.Unlock()

	all := task.Map(list.targets, endpointsAtOnce, func(t target) *exchange { return t.runExchange(ctx, keys) })
	isOpen := slices.ContainsFunc(all, (*exchange).isOpen)
	out := combineReplies(list, keys, earlier, all)

	if isOpen {
		out.finish = func(ctx context.Context) outcome {
			for _, e := range all {
				e.awaitReply(ctx)
				e.closeConnections()
			}
			return combineReplies(list, keys, earlier, all)
		}
	}
	return out
}

// runExchange offers keys to this sshd listener, and returns once the listener has answered or ctx has
// ended.
//
// If ctx ends during the first connection, that connection is left open to finish later. If there have
// been further connections, all are closed instead. The earlier connections may have produced answers,
// and the access report needs those at once.
func (t target) runExchange(ctx context.Context, keys []cluster.SSHKey) *exchange {
	open, cancel := context.WithCancel(context.WithoutCancel(ctx))
	e := &exchange{endpoint: t.name, cancel: cancel, done: make(chan struct{})}

	var connections atomic.Int32
	connect := t.connect
	t.connect = func(open context.Context) (net.Conn, error) {
		if ctx.Err() != nil {
			return nil, errNoAnswerYet
		}
		connections.Add(1)
		return connect(open)
	}

	go func() {
		defer close(e.done)
		defer cancel()
		e.err = task.Contain(func() (err error) {
			e.reply, err = t.askTwice(open, keys)
			return err
		})
		if e.err != nil && open.Err() != nil {
			e.err = errNoAnswerYet
		}
	}()

	e.awaitReply(ctx)
	if connections.Load() != 1 {
		e.closeConnections()
	}
	return e
}

func (e *exchange) awaitReply(ctx context.Context) {
	select {
	case <-e.done:
	case <-ctx.Done():
	}
}

func (e *exchange) closeConnections() {
	e.cancel()
	<-e.done
}

func (e *exchange) isOpen() bool {
	select {
	case <-e.done:
		return false
	default:
		return true
	}
}

// combineReplies merges the answers received so far from sshd's listeners into one result per key. If a
// listener accepted a key in an earlier test, the key is reported as accepted until that listener
// refuses the key or is known to be gone. A refusal is ignored unless reply.credible is set.
func combineReplies(list targetList, keys []cluster.SSHKey, earlier map[string]answer, all []*exchange) outcome {
	var offers []rpc.KeyOffer
	for _, k := range keys {
		offer := rpc.KeyOffer{Key: k.Fingerprint(), Refused: len(list.targets) > 0 && !list.partial}
		if list.partial {
			offer.AcceptedBy = earlier[offer.Key].AcceptedBy
		}
		offers = append(offers, offer)
	}

	gaps := slices.Clone(list.gaps)
	for _, e := range all {
		r, err := reply{}, errNoAnswerYet
		if !e.isOpen() {
			r, err = e.reply, e.err
		}
		if err != nil {
			gaps = append(gaps, describeUnasked(e.endpoint, err))
		}

		for i := range offers {
			answered := i < len(r.accepted)
			accepts := answered && r.accepted[i]
			refuses := answered && !accepts && r.credible
			hasAccepted := earlier[offers[i].Key].AcceptedBy == e.endpoint
			mayStillAccept := hasAccepted && !refuses

			offers[i].Refused = offers[i].Refused && refuses
			if accepts || mayStillAccept {
				offers[i].AcceptedBy = cmp.Or(offers[i].AcceptedBy, e.endpoint)
			}
		}
	}

	markInconclusive(offers, gaps)
	return outcome{offers: offers, gaps: slices.Clip(gaps)}
}

// markInconclusive sets Inconclusive on the keys that sshd has neither accepted nor refused. The
// argument gaps lists the tests that could not be completed. The flag is set only if there are such
// tests and all of them have a permanent obstacle, such as sshd's configuration.
func markInconclusive(offers []rpc.KeyOffer, gaps []fault.Unchecked) {
	hasFailure := slices.ContainsFunc(gaps, func(c fault.Unchecked) bool { return !c.IsLasting() })
	if len(gaps) == 0 || hasFailure {
		return
	}
	for i, o := range offers {
		offers[i].Inconclusive = !o.Refused && o.AcceptedBy == ""
	}
}
