// Package keysearch looks for lost keys where root's key files do not show them: it offers
// them to every sshd of the machine, and reads the key files of other accounts. It changes nothing.
package keysearch

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"rolekey/cluster"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/noded/sshd"
	"rolekey/noded/sshprobe"
	"rolekey/rpc"
)

// The budget of the offers, for people and for nodes each. sshd logs each connection.
const (
	repeatedKeys    = 5  // the latest lost keys, which are offered again on request
	maxOfferedKeys  = 40 // that are offered once, as after the removal of many people
	offerTime       = 2 * time.Second
	endpointsAtOnce = 4
)

// Lost has the keys that must not work any more, each list with the latest first. The two lists have
// separate budgets, so that neither displaces the other.
type Lost struct {
	People, Nodes []cluster.SSHKey
	// HasOtherSource says that sshd also takes keys that no file lists. Without such a source, the files
	// show where a node's key works, and an offer that sshd has refused is not repeated.
	HasOtherSource bool
}

// Offers asks sshd about lost keys, and keeps its answers. The zero value is ready to use.
type Offers struct {
	mu       sync.Mutex
	answers  map[string]rpc.KeyOffer // by fingerprint
	notes    []string
	repeated map[string]rpc.KeyOffer // answers after the last request to ask again
}

// Ask returns sshd's answers about the latest lost keys, and what was not asked. It offers those that
// are new or were accepted, and with again the latest ones, too. The first such request after a loss is
// the proof of that revocation, so it repeats no keys of nodes for a person, nor the reverse.
func (o *Offers) Ask(ctx context.Context, server *sshd.Server, lost Lost, again bool) (offers []rpc.KeyOffer, notes []string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.updateAnswers(lost, again, func(due []cluster.SSHKey) ([]rpc.KeyOffer, []string) { return o.offerKeys(ctx, server, due) })
}

func (o *Offers) updateAnswers(lost Lost, again bool, offer func([]cluster.SSHKey) ([]rpc.KeyOffer, []string)) (offers []rpc.KeyOffer, notes []string) {
	forPeople, forNodes := o.hasNewLoss(lost.People), o.hasNewLoss(lost.Nodes)
	answers := map[string]rpc.KeyOffer{}
	due := slices.Concat(
		o.selectDue(lost.People, again && (forPeople || !forNodes), answers),
		o.selectDue(lost.Nodes, again && (forNodes || !forPeople) && (lost.HasOtherSource || o.lacksAnswer(lost.Nodes)), answers))
	if len(due) > 0 {
		var fresh []rpc.KeyOffer
		fresh, o.notes = offer(due)
		for _, a := range fresh {
			answers[a.Key] = a
		}
	}
	if o.answers = answers; again {
		o.repeated = answers
	}
	for _, k := range slices.Concat(lost.People, lost.Nodes) {
		if a, ok := answers[k.Fingerprint()]; ok {
			offers, notes = append(offers, a), o.notes
		}
	}
	return offers, notes
}

// hasNewLoss reports whether the first key was lost after the last request to ask again.
func (o *Offers) hasNewLoss(lost []cluster.SSHKey) bool {
	return len(lost) > 0 && o.repeated[lost[0].Fingerprint()].Key == ""
}

// lacksAnswer reports whether sshd has left the last offer of one of the latest keys unanswered.
func (o *Offers) lacksAnswer(lost []cluster.SSHKey) bool {
	return slices.ContainsFunc(lost[:min(len(lost), repeatedKeys)], func(k cluster.SSHKey) bool {
		known, ok := o.answers[k.Fingerprint()]
		return ok && !known.Refused && known.AcceptedBy == ""
	})
}

// selectDue returns the keys to offer, and copies the answers that still count to kept.
func (o *Offers) selectDue(lost []cluster.SSHKey, again bool, kept map[string]rpc.KeyOffer) (due []cluster.SSHKey) {
	for i, k := range lost {
		known, ok := o.answers[k.Fingerprint()]
		switch {
		case known.AcceptedBy != "", i < maxOfferedKeys && !ok, i < repeatedKeys && again:
			due = append(due, k)
		case i < maxOfferedKeys:
			kept[known.Key] = known
		}
	}
	return due
}

// OfferOnce returns sshd's answer about each key, and keeps none.
func OfferOnce(ctx context.Context, server *sshd.Server, keys []cluster.SSHKey) (offers []rpc.KeyOffer) {
	for some := range slices.Chunk(keys, repeatedKeys) {
		answers, _ := new(Offers).offerKeys(ctx, server, some) // a key without an answer is neither accepted nor refused
		offers = append(offers, answers...)
	}
	return offers
}

// offerKeys returns one item for each key. An endpoint that has accepted a key and does not answer
// counts as accepting it.
func (o *Offers) offerKeys(ctx context.Context, server *sshd.Server, keys []cluster.SSHKey) (offers []rpc.KeyOffer, notes []string) {
	targets, notes := listTargets(ctx, server)
	for _, k := range keys {
		offers = append(offers, rpc.KeyOffer{Key: k.Fingerprint(), Refused: len(targets) > 0})
	}
	ctx, cancel := slack.WithTimeout(ctx, offerTime)
	defer cancel()
	ask := func(t target) ([]bool, error) { return sshprobe.OfferPublicKeys(ctx, t.connect, t.user, keys) }
	for _, a := range task.Collect(targets, endpointsAtOnce, ask) {
		if a.Err != nil {
			notes = append(notes, describeUnasked(a.Item.name, a.Err))
		}
		for i := range offers {
			answered, accepts := i < len(a.Value), o.answers[offers[i].Key].AcceptedBy == a.Item.name
			if answered {
				accepts = a.Value[i]
			}
			if offers[i].Refused = offers[i].Refused && answered && !accepts; accepts {
				offers[i].AcceptedBy = cmp.Or(offers[i].AcceptedBy, a.Item.name)
			}
		}
	}
	return offers, slices.Clip(notes)
}

func describeUnasked(endpoint string, err error) string {
	return fmt.Sprintf("sshd at %s was not asked: %s", endpoint, sshprobe.OneLine(err))
}
