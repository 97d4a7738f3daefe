package keysearch

import (
	"context"
	"slices"
	"sync"
	"time"

	"rolekey/cluster"
	"rolekey/internal/accessquery"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/internal/unchecked"
	"rolekey/internal/wake"
	"rolekey/noded/sshd"
	"rolekey/rpc"
)

// The budget of the offers, for people and for nodes each. sshd logs each connection.
const (
	repeatedKeys    = 5                       // the latest lost keys, which are offered again on request
	maxOfferedKeys  = 40                      // that are offered once, as after the removal of many people
	maxRefusals     = 5                       // on one connection; by default sshd logs a sixth as an error
	offerTime       = 3500 * time.Millisecond // for all connections of a report
	backlogTime     = time.Minute             // for those in the background
	retryPause      = 30 * time.Second        // until a routine report repeats the offers that got no answer
	endpointsAtOnce = 4
)

// Lost has the keys that must not work any more, each list with the latest first. The two lists have
// separate budgets, so that neither displaces the other.
type Lost struct {
	People, Nodes []cluster.SSHKey
	// HasOtherSource says that sshd also takes keys that no file lists. Without such a source, the files
	// show where a node's key works, and an offer that sshd has refused is not repeated.
	HasOtherSource bool
	// ListValid returns the keys that sshd must accept from any address at present. It may be nil.
	ListValid func() []cluster.SSHKey
}

// Offers asks sshd about lost keys, and caches its answers. The zero value is ready to use.
//
// A key is accepted if any endpoint of sshd accepts it, refused if all that were asked refuse it, and
// unanswered otherwise. An accepted key is offered at every call, so that a repair shows at once.
type Offers struct {
	mu      sync.Mutex        // guards all fields, and is not held during offers
	answers map[string]answer // by fingerprint
	rounds  int               // of offers, that have begun
	offered time.Time         // when the last round ended
	gaps    []unchecked.Check // of that round
	backlog chan struct{}     // is closed when the round in the background ends; nil: none runs
}

type answer struct {
	rpc.KeyOffer
	round int // an answer never replaces that of a later round
}

func (a answer) isMissing() bool { return !a.Refused && a.AcceptedBy == "" }

// Ask returns sshd's answers about the latest lost keys, and the listeners that gave none. It offers the
// keys that are new, were accepted or got no answer, and repeats the refused ones that the query demands.
//
// A proof waits only for the keys that it names, and for accepted ones. The others follow in the background.
func (o *Offers) Ask(ctx context.Context, server *sshd.Server, lost Lost, q accessquery.Query) ([]rpc.KeyOffer, []unchecked.Check) {
	ctx, cancel := slack.WithTimeout(ctx, offerTime)
	defer cancel()
	return o.updateAnswers(ctx, lost, q, func(ctx context.Context, due []cluster.SSHKey) outcome {
		return o.offerKeys(ctx, listTargets(ctx, server, lost.ListValid), due)
	})
}

type offerFunc func(context.Context, []cluster.SSHKey) outcome

func (o *Offers) updateAnswers(ctx context.Context, lost Lost, q accessquery.Query, offer offerFunc) (offers []rpc.KeyOffer, gaps []unchecked.Check) {
	o.mu.Lock()
	defer o.mu.Unlock()

	first, later := o.selectDue(lost, q)
	o.runRound(ctx, first, offer)

	// A round in the background may have ended meanwhile.
	later = slices.DeleteFunc(later, func(k cluster.SSHKey) bool { return !o.answers[k.Fingerprint()].isMissing() })
	if len(later) > 0 && o.backlog == nil {
		o.startBacklog(ctx, backlogTime, func(ctx context.Context) { o.runRound(ctx, later, offer) })
	}
	if backlog := o.backlog; backlog != nil && !q.IsProof && o.lacksRefusal(o.rounds) {
		o.mu.Unlock()
		_ = wake.Pause(ctx, backlogTime, backlog) // the keys then have no answer yet
		o.mu.Lock()
	}

	for _, k := range slices.Concat(lost.People, lost.Nodes) {
		if a, ok := o.answers[k.Fingerprint()]; ok {
			offers = append(offers, a.KeyOffer)
			gaps = o.gaps
		}
	}
	return offers, gaps
}

// selectDue returns the keys to offer at once, and those for the background. Afterwards answers has
// exactly the keys that count.
func (o *Offers) selectDue(lost Lost, q accessquery.Query) (first, later []cluster.SSHKey) {
	answers := map[string]answer{}
	mayRetry := q.Again || time.Since(o.offered) >= retryPause
	var named, accepted []cluster.SSHKey
	selectFrom := func(keys []cluster.SSHKey, repeats bool) {
		for i, k := range keys {
			key := k.Fingerprint()
			a, isKnown := o.answers[key]
			a.Key = key

			isOpen := a.isMissing() && (mayRetry || a.round == 0)
			isRepeated := q.Again && (repeats || isOpen)
			switch {
			case a.AcceptedBy != "":
				accepted = append(accepted, k)
			case slices.Contains(q.Keys, key):
				named = append(named, k)
			case i >= maxOfferedKeys:
				continue
			case !q.IsProof && i < repeatedKeys && (isRepeated || !isKnown):
				first = append(first, k)
			case isOpen:
				later = append(later, k)
			}
			answers[key] = a
		}
	}

	selectFrom(lost.People, true)
	selectFrom(lost.Nodes, lost.HasOtherSource || len(o.gaps) > 0)
	o.answers = answers
	return slices.Concat(named, first, accepted), later
}

// runRound offers keys, and notes the answers. The caller holds mu, which is released meanwhile.
func (o *Offers) runRound(ctx context.Context, keys []cluster.SSHKey, offer offerFunc) {
	if len(keys) == 0 {
		return
	}
	o.rounds++
	round := o.rounds
	finish := o.collectAnswers(round, func() outcome { return offer(ctx, keys) }).finish
	if finish == nil {
		return
	}
	collectRest := func(ctx context.Context) { o.collectAnswers(round, func() outcome { return finish(ctx) }) }
	if o.backlog == nil {
		o.startBacklog(ctx, slack.Add(lateAnswerTime), collectRest)
	} else { // ctx has ended, so this closes the connections, which must not pile up at a hung sshd
		collectRest(ctx)
	}
}

// collectAnswers notes the outcome of a round. The caller holds mu, which is released while await runs.
func (o *Offers) collectAnswers(round int, await func() outcome) (out outcome) {
	o.mu.Unlock()
	if err := task.ContainFunc(func() { out = await() }); err != nil {
		out.gaps = []unchecked.Check{describeUnasked("", err)}
	}
	o.mu.Lock()
	for _, a := range out.offers {
		if last, counts := o.answers[a.Key]; counts && last.round <= round {
			o.answers[a.Key] = answer{a, round}
		}
	}
	o.offered = time.Now()
	if round == o.rounds || (len(o.gaps) == 0 && o.lacksRefusal(round)) {
		o.gaps = out.gaps
	}
	return out
}

// lacksRefusal reports whether some key is not known to be refused, and was not offered after a round.
func (o *Offers) lacksRefusal(round int) bool {
	for _, a := range o.answers {
		if a.round <= round && !a.Refused {
			return true
		}
	}
	return false
}

// startBacklog runs work in the background. Both the caller and work hold mu.
func (o *Offers) startBacklog(ctx context.Context, limit time.Duration, work func(context.Context)) {
	o.backlog = make(chan struct{})
	go func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), limit)
		defer cancel()
		o.mu.Lock()
		defer o.mu.Unlock()
		work(ctx)
		close(o.backlog)
		o.backlog = nil
	}()
}

// OfferOnce returns sshd's answer about each key, and caches none. A key without an answer is neither
// accepted nor refused.
func OfferOnce(ctx context.Context, server *sshd.Server, keys []cluster.SSHKey) (offers []rpc.KeyOffer) {
	for some := range slices.Chunk(keys, repeatedKeys) {
		answers, _ := new(Offers).Ask(ctx, server, Lost{People: some}, accessquery.Query{})
		offers = append(offers, answers...)
	}
	return offers
}
