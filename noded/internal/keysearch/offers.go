package keysearch

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"rolekey/cluster"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/internal/unchecked"
	"rolekey/noded/sshd"
	"rolekey/noded/sshprobe"
	"rolekey/rpc"
)

// The budget of the offers, for people and for nodes each. sshd logs each connection.
const (
	repeatedKeys    = 5                       // the latest lost keys, which are offered again on request
	maxOfferedKeys  = 40                      // that are offered once, as after the removal of many people
	maxRefusals     = 5                       // on one connection; by default sshd logs a sixth as an error
	offerTime       = 3500 * time.Millisecond // for both tries, of which the first gets a quarter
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
	mu       sync.Mutex              // guards all fields, and is held during the offers
	answers  map[string]rpc.KeyOffer // by fingerprint
	offered  time.Time               // when the last offer ended
	gaps     []unchecked.Check       // of that offer, which included all keys without an answer
	repeated map[string]rpc.KeyOffer // answers after the last request to ask again
}

// Ask returns sshd's answers about the latest lost keys, and the listeners that gave none. It offers the
// keys that are new, were accepted or got no answer.
//
// With again it also repeats the latest keys that were refused. If only people have lost keys since the last
// such call, it repeats only keys of people, and likewise for nodes: the call is then the check of that
// revocation.
func (o *Offers) Ask(
	ctx context.Context, server *sshd.Server, lost Lost, again bool,
) ([]rpc.KeyOffer, []unchecked.Check) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.updateAnswers(lost, again, func(due []cluster.SSHKey) ([]rpc.KeyOffer, []unchecked.Check) {
		return o.offerKeys(ctx, listTargets(ctx, server, lost.ListValid), due)
	})
}

type offerFunc func([]cluster.SSHKey) ([]rpc.KeyOffer, []unchecked.Check)

func (o *Offers) updateAnswers(lost Lost, again bool, offer offerFunc) (offers []rpc.KeyOffer, gaps []unchecked.Check) {
	forPeople, forNodes := o.hasNewLoss(lost.People), o.hasNewLoss(lost.Nodes)
	answers := map[string]rpc.KeyOffer{}
	nodesInDoubt := lost.HasOtherSource || len(o.gaps) > 0 || len(selectUnanswered(lost.Nodes, o.answers)) > 0
	repeatPeople := again && (forPeople || !forNodes)
	repeatNodes := again && (forNodes || !forPeople) && nodesInDoubt
	due := slices.Concat(o.selectDue(lost.People, repeatPeople, answers), o.selectDue(lost.Nodes, repeatNodes, answers))
	retryUnanswered := again || len(due) > 0 || time.Since(o.offered) >= retryPause
	if retryUnanswered {
		due = append(due, selectUnanswered(slices.Concat(lost.People, lost.Nodes), answers)...)
	}
	if len(due) > 0 {
		var fresh []rpc.KeyOffer
		fresh, o.gaps = offer(due)
		o.offered = time.Now()
		for _, a := range fresh {
			answers[a.Key] = a
		}
	}
	o.answers = answers
	if again {
		o.repeated = answers
	}
	for _, k := range slices.Concat(lost.People, lost.Nodes) {
		if a, ok := answers[k.Fingerprint()]; ok {
			offers, gaps = append(offers, a), o.gaps
		}
	}
	return offers, gaps
}

// hasNewLoss reports whether the first key was lost after the last request to ask again.
func (o *Offers) hasNewLoss(lost []cluster.SSHKey) bool {
	return len(lost) > 0 && o.repeated[lost[0].Fingerprint()].Key == ""
}

// selectUnanswered returns the keys that were offered, and neither refused nor accepted.
func selectUnanswered(keys []cluster.SSHKey, answers map[string]rpc.KeyOffer) []cluster.SSHKey {
	return slices.DeleteFunc(slices.Clone(keys), func(k cluster.SSHKey) bool {
		known, ok := answers[k.Fingerprint()]
		return !ok || known.Refused || known.AcceptedBy != ""
	})
}

// selectDue returns the keys to offer, and copies the answers that still count to kept.
func (o *Offers) selectDue(lost []cluster.SSHKey, again bool, kept map[string]rpc.KeyOffer) (due []cluster.SSHKey) {
	for i, k := range lost {
		known, ok := o.answers[k.Fingerprint()]
		isNew := i < maxOfferedKeys && !ok
		isRepeated := i < repeatedKeys && again
		switch {
		case known.AcceptedBy != "", isNew, isRepeated:
			due = append(due, k)
		case i < maxOfferedKeys:
			kept[known.Key] = known
		}
	}
	return due
}

// OfferOnce returns sshd's answer about each key, and caches none. A key without an answer is neither
// accepted nor refused.
func OfferOnce(ctx context.Context, server *sshd.Server, keys []cluster.SSHKey) (offers []rpc.KeyOffer) {
	for some := range slices.Chunk(keys, repeatedKeys) {
		answers, _ := new(Offers).offerKeys(ctx, listTargets(ctx, server, nil), some)
		offers = append(offers, answers...)
	}
	return offers
}

// offerKeys returns one item for each key. An endpoint that has accepted a key and does not answer
// counts as accepting it.
func (o *Offers) offerKeys(
	ctx context.Context, list targetList, keys []cluster.SSHKey,
) (offers []rpc.KeyOffer, gaps []unchecked.Check) {
	for _, k := range keys {
		offer := rpc.KeyOffer{Key: k.Fingerprint(), Refused: len(list.targets) > 0 && !list.partial}
		if list.partial {
			offer.AcceptedBy = o.answers[offer.Key].AcceptedBy
		}
		offers = append(offers, offer)
	}
	ctx, cancel := slack.WithTimeout(ctx, offerTime)
	defer cancel()
	gaps = list.gaps
	ask := func(t target) (reply, error) { return t.askTwice(ctx, keys) }
	for _, a := range task.Collect(list.targets, endpointsAtOnce, ask) {
		if a.Err != nil {
			gaps = append(gaps, describeUnasked(a.Item.name, a.Err))
		}
		for i := range offers {
			answered := i < len(a.Value.accepted)
			accepts := answered && a.Value.accepted[i]
			refuses := answered && !accepts && a.Value.credible
			hasAccepted := o.answers[offers[i].Key].AcceptedBy == a.Item.name
			mayStillAccept := hasAccepted && !refuses
			offers[i].Refused = offers[i].Refused && refuses
			if accepts || mayStillAccept {
				offers[i].AcceptedBy = cmp.Or(offers[i].AcceptedBy, a.Item.name)
			}
		}
	}
	return offers, slices.Clip(gaps)
}

// reply is what one target has said.
type reply struct {
	accepted []bool // in the order of the keys; shorter if some got no answer
	credible bool   // its refusals count: it has accepted a valid key, or there is none to offer
}

// askTwice offers the keys, and after a failure tries the remaining ones once more. The first try is short,
// so that a slow sshd has time to finish the second.
func (t target) askTwice(ctx context.Context, keys []cluster.SSHKey) (r reply, err error) {
	first, cancel := context.WithTimeout(ctx, slack.Add(offerTime)/4)
	defer cancel()
	r, err = t.offerFirstKeys(first, keys)
	if err == nil {
		err = t.completeReply(first, keys, &r)
	}
	if err != nil {
		err = t.completeReply(ctx, keys, &r)
	}
	return r, err
}

// offerFirstKeys offers the latest lost keys and a valid one on the same connection, because
// connections to sshd are the largest cost of a proof. The valid key comes last, since an accepted
// key ends the connection.
func (t target) offerFirstKeys(ctx context.Context, keys []cluster.SSHKey) (reply, error) {
	lost, valid := keys[:min(len(keys), maxRefusals)], t.chooseValidKey()
	answers, err := sshprobe.OfferPublicKeys(ctx, t.connect, t.user, slices.Concat(lost, valid))
	n := min(len(answers), len(lost))
	if slices.Contains(answers[n:], false) {
		err = errRefusesValid
	}
	return reply{accepted: answers[:n], credible: err == nil}, err
}

// completeReply makes the offers to which r has no answer. The valid key gets a connection of its own,
// so that the refusals of a slow sshd count even if it does not get to the last key.
func (t target) completeReply(ctx context.Context, keys []cluster.SSHKey, r *reply) error {
	var control task.Fanout
	var controlErr error
	if !r.credible {
		control.Go(func() { controlErr = t.offerValidKey(ctx) })
	}
	accepted, err := t.offerInGroups(ctx, keys[len(r.accepted):])
	control.Wait()
	r.accepted, r.credible = append(r.accepted, accepted...), controlErr == nil
	return cmp.Or(err, controlErr)
}

// offerInGroups offers keys that sshd should refuse. It returns the answers for the first keys, and an
// error if those are not all.
func (t target) offerInGroups(ctx context.Context, keys []cluster.SSHKey) (accepted []bool, err error) {
	for group := range slices.Chunk(keys, maxRefusals) {
		answers, err := sshprobe.OfferPublicKeys(ctx, t.connect, t.user, group)
		accepted = append(accepted, answers...)
		if err != nil {
			return accepted, err
		}
	}
	return accepted, nil
}

var errRefusesValid = errors.New("it refuses a valid key, too, from the loopback address of the probe")

// offerValidKey detects an sshd that refuses every key from the probe's address, as with AllowUsers. It
// signs nothing, so it is no login.
func (t target) offerValidKey(ctx context.Context) error {
	accepted, err := sshprobe.OfferPublicKeys(ctx, t.connect, t.user, t.chooseValidKey())
	if slices.Contains(accepted, false) {
		return errRefusesValid
	}
	return err
}

// chooseValidKey returns one key that sshd must accept, or none. It is chosen for each try, because the
// last one may just have been revoked.
func (t target) chooseValidKey() []cluster.SSHKey {
	if t.listValid == nil {
		return nil
	}
	valid := t.listValid()
	return valid[:min(len(valid), 1)]
}
