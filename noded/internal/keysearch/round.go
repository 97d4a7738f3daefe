package keysearch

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
	"rolekey/internal/task"
	"rolekey/internal/unchecked"
	"rolekey/rpc"
)

// A round offers some keys to all endpoints of sshd. It opens no connection after its time limit. But it
// keeps an endpoint's first connection open, because closing it would waste the work of a slow sshd, and
// the same keys would need another one.

// lateAnswerTime is how long such a connection stays open after the time limit.
const lateAnswerTime = 15 * time.Second

var errNoAnswerYet = errors.New("it has not answered in time")

// outcome is the result of a round, with one offer for each key.
type outcome struct {
	offers []rpc.KeyOffer
	gaps   []unchecked.Check
	// finish is nil unless connections are still open, and must then be called. It waits for them until
	// the context ends, closes them, and returns the final outcome.
	finish func(context.Context) outcome
}

// exchange is the part of a round with one endpoint.
type exchange struct {
	endpoint string
	cancel   context.CancelFunc
	done     chan struct{} // reply and err are set when it is closed
	reply    reply
	err      error
}

// offerKeys makes a round whose time limit is that of ctx.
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

// runExchange returns when the endpoint has answered, or ctx has ended. It leaves only a first connection
// open, because after that one there may be answers, which the report needs at once.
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

// combineReplies judges each key by what the endpoints have said so far. An endpoint that has accepted a
// key earlier and does not answer counts as accepting it.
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

// markInconclusive marks the offers without an answer, if lasting properties explain all gaps of their round.
func markInconclusive(offers []rpc.KeyOffer, gaps []unchecked.Check) {
	hasFailure := slices.ContainsFunc(gaps, func(c unchecked.Check) bool { return !c.IsLasting() })
	if len(gaps) == 0 || hasFailure {
		return
	}
	for i, o := range offers {
		offers[i].Inconclusive = !o.Refused && o.AcceptedBy == ""
	}
}
