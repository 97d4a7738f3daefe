package keysearch

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/noded/sshprobe"
)

// reply is what one target has said.
type reply struct {
	accepted []bool // in the order of the keys; shorter if some got no answer
	credible bool   // its refusals count: it has accepted a valid key, or there is none to offer
}

// askTwice offers the keys, and after a failure tries the remaining ones once more. It abandons no
// connection while there is time, because a second one would only make a slow sshd slower.
func (t target) askTwice(ctx context.Context, keys []cluster.SSHKey) (r reply, err error) {
	r, err = t.offerFirstKeys(ctx, keys)
	if err == nil {
		err = t.completeReply(ctx, keys, &r)
	}
	if err != nil && ctx.Err() == nil {
		err = t.completeReply(ctx, keys, &r)
	}
	return r, err
}

// countRefusals returns how many keys sshd refuses on one connection without logging an error.
func (t target) countRefusals() int {
	return min(max(cmp.Or(t.maxAuthTries, maxRefusals+1)-1, 1), maxRefusals)
}

// offerFirstKeys offers the latest lost keys and a valid one on the same connection, because
// connections to sshd are the largest cost of a proof. The valid key comes last, since an accepted
// key ends the connection.
func (t target) offerFirstKeys(ctx context.Context, keys []cluster.SSHKey) (reply, error) {
	lost := keys[:min(len(keys), t.countRefusals())]
	valid := t.chooseValidKey()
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
	r.accepted = append(r.accepted, accepted...)
	r.credible = controlErr == nil
	return cmp.Or(err, controlErr)
}

// offerInGroups offers keys that sshd should refuse. It returns the answers for the first keys, and an
// error if those are not all.
func (t target) offerInGroups(ctx context.Context, keys []cluster.SSHKey) (accepted []bool, err error) {
	for group := range slices.Chunk(keys, t.countRefusals()) {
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
