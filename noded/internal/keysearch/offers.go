// Package keysearch looks for the keys of people where root's key files do not show them: it offers
// lost keys to every sshd of the machine, and reads the key files of other accounts. It changes nothing.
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

// The budget of the offers. sshd logs each connection.
const (
	repeatedKeys    = 5  // the latest lost keys, which are offered again on request
	maxOfferedKeys  = 40 // that are offered once, as after the removal of many people
	offerTime       = 2 * time.Second
	endpointsAtOnce = 4
)

// Offers asks sshd about lost keys, and keeps its answers. The zero value is ready to use.
type Offers struct {
	mu      sync.Mutex
	answers map[string]rpc.KeyOffer // by fingerprint
	notes   []string
}

// Ask returns sshd's answers about the latest lost keys, and what was not asked. It offers those that
// are new or were accepted, and with again the latest ones, too.
func (o *Offers) Ask(ctx context.Context, server *sshd.Server, lost []cluster.SSHKey, again bool) (offers []rpc.KeyOffer, notes []string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	var due []cluster.SSHKey
	answers := map[string]rpc.KeyOffer{}
	for i, k := range lost {
		known, ok := o.answers[k.Fingerprint()]
		switch {
		case known.AcceptedBy != "", i < maxOfferedKeys && !ok, i < repeatedKeys && again:
			due = append(due, k)
		case i < maxOfferedKeys:
			answers[known.Key] = known
		}
	}
	if len(due) > 0 {
		var fresh []rpc.KeyOffer
		fresh, o.notes = o.offerKeys(ctx, server, due)
		for _, a := range fresh {
			answers[a.Key] = a
		}
	}
	o.answers = answers
	for _, k := range lost {
		if a, ok := answers[k.Fingerprint()]; ok {
			offers, notes = append(offers, a), o.notes
		}
	}
	return offers, notes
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
