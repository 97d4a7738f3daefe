package access

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/noded/sshprobe"
)

// reply holds one sshd listener's answers to the keys that were offered to it.
type reply struct {
	accepted []bool // whether sshd accepts each key, in order; shorter if some got no answer
	// credible is true if sshd has accepted a valid key, which shows that sshd does not simply refuse
	// every key. The field is also true if no valid key was available for that test.
	credible bool
}

// askTwice offers keys to this sshd listener, and after a failure retries the unanswered keys once. It
// does not abandon a slow connection before ctx ends, because a second connection would only make a
// slow sshd slower.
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

// countRefusals returns how many offers can be refused on one connection before sshd logs an error for
// reaching MaxAuthTries. The result is between 1 and maxRefusals.
func (t target) countRefusals() int {
	return min(max(cmp.Or(t.maxAuthTries, maxRefusals+1)-1, 1), maxRefusals)
}

// offerFirstKeys offers sshd as many of the revoked keys as fit on one connection. It then offers a
// valid key, to detect an sshd that refuses every key. These keys share one connection, unless some
// need several offers, because connecting is the most expensive part of confirming a revocation. The
// valid key comes last, since an accepted key ends the connection.
func (t target) offerFirstKeys(ctx context.Context, keys []cluster.SSHKey) (reply, error) {
	lost := keys[:min(len(keys), t.countRefusals())]
	valid := t.chooseValidKey()
	answers, err := sshprobe.OfferPublicKeys(ctx, t.connect, t.user, t.countRefusals(), lost, valid)
	n := min(len(answers), len(lost))
	if slices.Contains(answers[n:], false) {
		err = errRefusesValid
	}
	return reply{accepted: answers[:n], credible: err == nil}, err
}

// completeReply offers sshd the keys that have no answer in r yet, and adds the answers to r.
//
// sshd's refusals are meaningful only if sshd accepts a valid key. Unless that is already known, a
// valid key is offered on a parallel connection. So the refusals of a slow sshd can be used even if
// time runs out before the last key.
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

// offerInGroups offers keys that sshd is expected to refuse, a few per connection. accepted[i] is the
// answer for keys[i]. On error, accepted covers only the keys that were answered until then.
func (t target) offerInGroups(ctx context.Context, keys []cluster.SSHKey) (accepted []bool, err error) {
	return sshprobe.OfferPublicKeys(ctx, t.connect, t.user, t.countRefusals(), keys, nil)
}

var errRefusesValid = errors.New("it refuses a valid key, too, from the loopback address of the probe")

// offerValidKey offers a key that should work, and returns errRefusesValid if sshd refuses it. This
// detects an sshd that refuses every key from the probe's address, for example because of AllowUsers.
// Nothing is signed, so no login takes place.
func (t target) offerValidKey(ctx context.Context) error {
	accepted, err := sshprobe.OfferPublicKeys(ctx, t.connect, t.user, t.countRefusals(), nil, t.chooseValidKey())
	if slices.Contains(accepted, false) {
		return errRefusesValid
	}
	return err
}

// chooseValidKey returns a slice with at most one key that sshd should accept. It is called for each
// attempt, because the key used last time may just have been revoked.
func (t target) chooseValidKey() []cluster.SSHKey {
	if t.listValid == nil {
		return nil
	}
	valid := t.listValid()
	return valid[:min(len(valid), 1)]
}
