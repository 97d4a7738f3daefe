package access

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/fault"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/noded/sshd"
	"rolekey/rpc"
)

// Limits for testing revoked keys against sshd, which logs each connection. The limits on the number of
// keys apply separately to people and to nodes.
const (
	repeatedKeys    = 5                       // number of most recently revoked keys that are retested on request
	maxOfferedKeys  = 40                      // number of revoked keys tested at least once, as after a mass removal
	maxRefusals     = 5                       // refused keys per connection; by default sshd logs a sixth as an error
	offerTime       = 3500 * time.Millisecond // timeout for all test connections of one access report
	backlogTime     = time.Minute             // timeout for the key tests that run in the background
	retryPause      = 30 * time.Second        // delay before a routine report retests keys that got no answer
	endpointsAtOnce = 4
)

// maxRefusalAge is how long a refusal is kept if sshd has another source of keys than its key files. Such a
// source, for example an AuthorizedKeysCommand, can change without a trace on this machine. The value is
// below the interval at which the master requests a report from an idle node.
const maxRefusalAge = 4 * time.Minute

// RevokedKeys holds the revoked keys of people and of nodes, most recently revoked first. The two lists are
// limited separately, so that neither can crowd out the other.
type RevokedKeys struct {
	People, Nodes []cluster.SSHKey
	// HasOtherSource is true if sshd may also get keys from a source other than key files, such as an
	// AuthorizedKeysCommand. Without such a source, the key files show where a node's key works. A
	// node's key is then normally not retested once sshd has refused it.
	HasOtherSource bool
	// ListValid returns the keys that sshd should currently accept from any address. One is used as a
	// control, to detect an sshd that refuses every key. ListValid may be nil.
	ListValid func() []cluster.SSHKey
}

// Offers tests whether sshd still accepts revoked keys, by offering their public keys without logging
// in, and caches the answers. The zero value is ready to use.
//
// A key is accepted if any listener of sshd accepts it, refused if all the tested listeners refuse it,
// and unanswered otherwise. An accepted key is offered again on every call, so that a fix becomes
// visible at once.
type Offers struct {
	mu      sync.Mutex        // guards all fields; released while talking to sshd
	answers map[string]answer // sshd's cached answers, keyed by key fingerprint
	rounds  int               // number of test rounds started so far
	offered time.Time         // when the last test round ended
	gaps    []fault.Unchecked // sshd listeners that the last round could not test
	backlog chan struct{}     // closed when the background round ends; nil if none is running

	generation sshd.Generation // the configuration of sshd to which the refusals in answers belong
}

type answer struct {
	rpc.KeyOffer
	round int // test round that gave this answer; older rounds cannot overwrite it
	given time.Time
}

func (a answer) isMissing() bool { return !a.Refused && a.AcceptedBy == "" }

// Ask reports whether sshd accepts each of the most recently revoked keys, and which of sshd's
// listeners could not be tested. It tests the keys that are new, were accepted before, or got no
// answer. Keys that sshd has refused are retested only if q requests it, if sshd or its configuration has
// changed, or after maxRefusalAge.
//
// If q.IsProof is set, a command that revokes access is waiting for the result. Ask then waits only for
// q.Keys and for keys that were accepted before, and tests the others in the background.
func (o *Offers) Ask(ctx context.Context, server *sshd.Server, lost RevokedKeys, q rpc.AccessQuery) ([]rpc.KeyOffer, []fault.Unchecked) {
	ctx, cancel := slack.WithTimeout(ctx, offerTime)
	defer cancel()

	if set, err := server.Settings(ctx); err == nil { // listTargets reports an error
		o.followSSHD(set.ReadGeneration())
	}
	return o.updateAnswers(ctx, lost, q, func(ctx context.Context, due []cluster.SSHKey) outcome {
		return o.offerKeys(ctx, listTargets(ctx, server, lost.ListValid), due)
	})
}

// followSSHD discards the refusals that sshd has given under another generation than g.
func (o *Offers) followSSHD(g sshd.Generation) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if g != o.generation {
		o.generation = g
		maps.DeleteFunc(o.answers, func(_ string, a answer) bool { return a.Refused })
	}
}

type offerFunc func(context.Context, []cluster.SSHKey) outcome

func (o *Offers) updateAnswers(ctx context.Context, lost RevokedKeys, q rpc.AccessQuery, offer offerFunc) (offers []rpc.KeyOffer, gaps []fault.Unchecked) {
	o.mu.Lock()
	defer o.mu.Unlock()

	first, later := o.selectDue(lost, q)
	o.runRound(ctx, first, offer)

	// runRound released the lock for a while, so a background test may have got sshd's answer for some
	// keys. Skip those keys.
	later = slices.DeleteFunc(later, func(k cluster.SSHKey) bool { return !o.answers[k.Fingerprint()].isMissing() })
	if len(later) > 0 && o.backlog == nil {
		o.startBacklog(ctx, backlogTime, func(ctx context.Context) { o.runRound(ctx, later, offer) })
	}
	if backlog := o.backlog; backlog != nil && !q.IsProof && o.lacksRefusal(o.rounds) {
		o.mu.Unlock()
		_ = task.Pause(ctx, backlogTime, backlog) // on timeout, the pending keys are reported as unanswered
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

// selectDue returns two lists of keys to test against sshd: one to test immediately, and one to test in
// the background. It also rebuilds o.answers to contain exactly the keys that are to be reported.
func (o *Offers) selectDue(lost RevokedKeys, q rpc.AccessQuery) (first, later []cluster.SSHKey) {
	answers := map[string]answer{}
	mayRetry := q.Again || time.Since(o.offered) >= retryPause
	var named, accepted []cluster.SSHKey
	selectFrom := func(keys []cluster.SSHKey, repeats bool) {
		for i, k := range keys {
			key := k.Fingerprint()
			a, isKnown := o.answers[key]
			a.Key = key

			isOpen := a.isMissing() && (mayRetry || a.round == 0)
			hasExpired := lost.HasOtherSource && a.Refused && time.Since(a.given) >= maxRefusalAge
			isRepeated := hasExpired || (q.Again && (repeats || isOpen))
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

// runRound offers keys to sshd and caches the answers. The caller must hold o.mu, which is released
// while waiting for sshd.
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
	} else {
		// Another test is already running in the background, so give up on sshd's late answers. ctx has
		// expired, so this call just closes the connections. Otherwise they could pile up if sshd
		// hangs.
		collectRest(ctx)
	}
}

// collectAnswers calls await() to get sshd's answers, and caches them with the given round number. The
// caller must hold o.mu. The lock is released during the call of await().
func (o *Offers) collectAnswers(round int, await func() outcome) (out outcome) {
	o.mu.Unlock()
	if err := task.ContainFunc(func() { out = await() }); err != nil {
		out.gaps = []fault.Unchecked{describeUnasked("", err)}
	}
	o.mu.Lock()

	for _, a := range out.offers {
		if last, counts := o.answers[a.Key]; counts && last.round <= round {
			o.answers[a.Key] = answer{a, round, time.Now()}
		}
	}

	o.offered = time.Now()
	if round == o.rounds || (len(o.gaps) == 0 && o.lacksRefusal(round)) {
		o.gaps = out.gaps
	}
	return out
}

// lacksRefusal reports whether any key is still accepted or unanswered. It ignores keys whose answer
// comes from a round later than the given one.
func (o *Offers) lacksRefusal(round int) bool {
	for _, a := range o.answers {
		if a.round <= round && !a.Refused {
			return true
		}
	}
	return false
}

// startBacklog runs the given function in a new goroutine, with the given timeout. The caller must hold
// o.mu. The goroutine also acquires o.mu before it calls the function.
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

// OfferOnce tests whether sshd accepts each of keys, without caching the results. If sshd gives no
// answer for a key, the result is marked neither as accepted nor as refused.
func OfferOnce(ctx context.Context, server *sshd.Server, keys []cluster.SSHKey) (offers []rpc.KeyOffer) {
	for some := range slices.Chunk(keys, repeatedKeys) {
		answers, _ := new(Offers).Ask(ctx, server, RevokedKeys{People: some}, rpc.AccessQuery{})
		offers = append(offers, answers...)
	}
	return offers
}
