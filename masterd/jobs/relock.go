package jobs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"rolekey/cluster"
	"rolekey/internal/recipients"
	"rolekey/internal/safetext"
	"rolekey/internal/task"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/masterd/verify"
	"rolekey/rpc"
)

// stepRelock follows a commit that took a recipient key away. It waits until the candidates
// have new data keys.
const stepRelock roles.StepKind = "relock"

// lockLimit is how long a candidate may take to encrypt its data with new keys.
const lockLimit = time.Minute

// relock waits until the candidates follow a change of those who can unlock them. It names
// those that do not. If somebody lost access, it also says what that person can still read.
func (r *run) relock(ctx context.Context, left *resume) error {
	old, again := formerKey(left.Person), ""
	if r.c.State().Lock.On {
		missed := r.lockedAll(ctx)
		for _, n := range r.c.State().Candidates() {
			if err := missed[n.UUID]; err != nil {
				left.Results = append(left.Results, [2]string{notLocked, string(n.Name)})
				r.say(relockWarning(n, old, err))
				again = ". Repeat that when the nodes above are back: until then that key also opens what they store"
			}
		}
	}
	if old != "" {
		renew := renewKnown
		if names := secretsOf(r.c.State()); names != "" {
			renew += "; gnt-cluster secret set NAME <FILE, for each of: " + names
		}
		r.say(fmt.Sprintf(" - INFO: With %s, backups, recovery files and copies of disks from before this change can still be decrypted. "+
			"If somebody may have them, renew what they hold: %s%s", old, renew, again))
	}
	return ctx.Err()
}

// formerKey describes the key that opens nothing any more; "" if there is none.
func formerKey(person string) string {
	switch person {
	case "":
		return ""
	case state.SharedRecipient:
		return "the earlier unlock key"
	}
	return "the recipient key of " + person
}

func relockWarning(n *state.Node, old string, err error) string {
	if old == "" {
		return fmt.Sprintf(" - WARNING: Node %s cannot be unlocked with the new key yet: %v", n.Name, err)
	}
	return fmt.Sprintf(" - WARNING: With %s, the disk of node %s can still be decrypted: %v", old, n.Name, err)
}

// renewKnown are the commands that replace all that a person with a recipient key could read.
const renewKnown = "gnt-cluster renew-crypto --all; gnt-cluster recovery-key new"

// lockedAll waits until the keyring of every candidate follows the state. It returns why
// others do not.
func (r *run) lockedAll(ctx context.Context) map[cluster.NodeID]error {
	ctx, cancel := context.WithTimeout(ctx, lockLimit)
	defer cancel()
	s, missed := r.c.State(), map[cluster.NodeID]error{}
	var mu sync.Mutex
	var all task.Fanout
	var names []string
	credentials := make([]rpc.TPMState, len(s.Candidates()))
	for i, n := range s.Candidates() {
		all.Go(func() {
			reply, err := r.locked(ctx, n, rpc.LockRequest{Generation: s.Lock.Generation, On: s.Lock.On})
			if credentials[i] = reply.TPM; err == nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			missed[n.UUID] = err
			names = append(names, string(n.Name))
		})
	}
	all.Wait()
	what := "data keys: locked"
	if !s.Lock.On {
		what = "data keys: unlocked"
	}
	r.toldOf(what, len(s.Candidates()), names)
	r.warnOfCredentials(s.Candidates(), credentials)
	return missed
}

// warnOfCredentials names the candidates whose TPM has not followed a change of the lock key.
func (r *run) warnOfCredentials(nodes []*state.Node, credentials []rpc.TPMState) {
	for i, n := range nodes {
		if credentials[i].Broken() {
			r.say(fmt.Sprintf(" - WARNING: The TPM of node %s does not unlock it, so it stays locked after the next reboot: %.300s. "+
				"On that node: gnt-cluster unlock --enroll-tpm", n.Name, safetext.Line(credentials[i].Problem)))
		}
	}
}

// locked waits until the keyring of one candidate follows the state.
func (r *run) locked(ctx context.Context, n *state.Node, req rpc.LockRequest) (rpc.LockReply, error) {
	c, ok := r.c.(verify.Locker)
	if !ok {
		return rpc.LockReply{}, errors.New("this master cannot ask candidates for their locks")
	}
	for end := time.Now().Add(keyPatience); ; {
		reply, err := c.Lock(ctx, n.UUID, req)
		switch {
		case err != nil:
		case reply.On != req.On || reply.Generation < req.Generation:
			err = cluster.Errorf(cluster.CodeBusy, "it still uses older data keys")
		case req.On:
			err = shutOut(r.c.State(), reply)
		}
		if err == nil || !mayPass(err) || !time.Now().Before(end) {
			return reply, r.orLocked(ctx, n, err)
		}
		select {
		case <-time.After(keyPause):
		case <-ctx.Done():
			return reply, err
		}
	}
}

// shutOut returns an error if a candidate's lock key is not encrypted to everybody yet. The log
// entry that adds a person has no generation of its own.
func shutOut(s *state.State, reply rpc.LockReply) error {
	for _, p := range s.Recipients() {
		if !slices.Contains(reply.Recipients, p.Name) && recipients.Try(p.Key) == nil { // verify reports a key that is of no use
			return cluster.Errorf(cluster.CodeBusy, "its lock key is not encrypted to %s", p.Name)
		}
	}
	return nil
}

// orLocked explains an error: a candidate that waits to be unlocked does not answer.
func (r *run) orLocked(ctx context.Context, n *state.Node, err error) error {
	if err == nil {
		return nil
	}
	if s, serr := r.c.Inspect(ctx, n.UUID); serr == nil && s.MasterdLocked {
		return fmt.Errorf("it waits for somebody to unlock it: gnt-cluster unlock %s", n.Name)
	}
	return err
}
