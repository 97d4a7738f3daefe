package accessops

import (
	"context"
	"fmt"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/input/recipients"
	"rolekey/internal/safetext"
	"rolekey/internal/task"
	"rolekey/masterd/internal/engine"
	"rolekey/masterd/internal/ops/nodekeys"
	"rolekey/masterd/opcode"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// stepRelock follows a commit that took a recipient key away. It waits until the candidates
// have new data keys.
const stepRelock roles.StepKind = "relock"

// lockLimit is how long a candidate may take to encrypt its data with new keys.
const lockLimit = time.Minute

// relockData waits until the candidates follow a change of those who can unlock them. It names
// those that do not. If somebody lost access, it also says what that person can still read.
func relockData(ctx context.Context, r *engine.Run, left *engine.Checkpoint) error {
	note, err := engine.ReadNote[accessNote](left)
	if err != nil {
		return err
	}
	old, again := describeFormerKey(note.Person), ""
	if r.State().Lock.On {
		missed := awaitAllLocks(ctx, r)
		for _, n := range r.State().Candidates() {
			if err := missed[n.UUID]; err != nil {
				left.Results = append(left.Results, [2]string{opcode.ResultNotLocked, string(n.Name)})
				r.Log(describeMissedLock(n, old, err))
				again = ". Repeat that when all candidates have new data keys: until then that key also opens what they store"
			}
		}
	}
	if old != "" {
		renew := renewKnown
		if names := listSecrets(r.State()); names != "" {
			renew += "; gnt-cluster secret set NAME <FILE, for each of: " + names
		}
		r.Log(fmt.Sprintf(" - WARNING: With %s, backups, recovery files and copies of disks from before this change can still be decrypted. "+
			"If somebody may have them, renew what they hold: %s%s", old, renew, again))
	}
	return nil
}

// describeFormerKey describes the key that opens nothing any more; "" if there is none.
func describeFormerKey(person string) string {
	switch person {
	case "":
		return ""
	case state.SharedRecipient:
		return "the earlier unlock key"
	}
	return "the recipient key of " + person
}

func describeMissedLock(n *state.Node, old string, err error) string {
	if old == "" {
		return fmt.Sprintf(" - WARNING: Node %s cannot be unlocked with the new key yet: %v", n.Name, err)
	}
	return fmt.Sprintf(" - INFO: Node %s has not encrypted its data with new keys yet: %v", n.Name, err) // the remaining access warns of it
}

// renewKnown are the commands that replace all that a person with a recipient key could read.
const renewKnown = "gnt-cluster renew-crypto --all; gnt-cluster recovery-key new"

// awaitAllLocks waits until the keyring of every candidate follows the state. It returns why
// others do not.
func awaitAllLocks(ctx context.Context, r *engine.Run) map[cluster.NodeID]error {
	ctx, cancel := context.WithTimeout(ctx, lockLimit)
	defer cancel()
	s, missed := r.State(), map[cluster.NodeID]error{}
	answers := task.Collect(s.Candidates(), task.Unlimited, func(n *state.Node) (rpc.LockReply, error) {
		return awaitLock(ctx, r, n, rpc.LockRequest{Generation: s.Lock.Generation, On: s.Lock.On})
	})
	var names []string
	var credentials []rpc.TPMState
	for _, a := range answers {
		if credentials = append(credentials, a.Value.TPM); a.Err != nil {
			missed[a.Item.UUID], names = a.Err, append(names, string(a.Item.Name))
		}
	}
	what := "data keys: locked"
	if !s.Lock.On {
		what = "data keys: unlocked"
	}
	r.AddPhaseProgress(what, len(s.Candidates()), names)
	warnOfCredentials(r, s.Candidates(), credentials)
	return missed
}

// warnOfCredentials names the candidates whose TPM has not followed a change of the lock key.
func warnOfCredentials(r *engine.Run, nodes []*state.Node, credentials []rpc.TPMState) {
	for i, n := range nodes {
		if credentials[i].Broken() {
			r.Log(fmt.Sprintf(" - WARNING: The TPM of node %s does not unlock it, so it stays locked after the next reboot: %s. "+
				"On that node: gnt-cluster unlock --enroll-tpm", n.Name, safetext.Shorten(safetext.Line(credentials[i].Problem), maxTPMProblem)))
		}
	}
}

// awaitLock waits until the keyring of one candidate follows the state.
func awaitLock(ctx context.Context, r *engine.Run, n *state.Node, req rpc.LockRequest) (reply rpc.LockReply, err error) {
	err = engine.RetryWhile(ctx, nodekeys.RetryLimit, nodekeys.RetryPause, engine.IsTransient, func() error {
		switch reply, err = r.Master.Lock(ctx, n.UUID, req); {
		case err != nil:
			return err
		case reply.On != req.On || reply.Generation < req.Generation:
			return cluster.Errorf(cluster.CodeBusy, "it still uses older data keys")
		case req.On:
			return checkRecipients(r.State(), reply)
		}
		return nil
	})
	return reply, explainIfLocked(ctx, r, n, err)
}

// checkRecipients returns an error if a candidate's lock key is not encrypted to everybody yet. The log
// entry that adds a person has no generation of its own.
func checkRecipients(s *state.State, reply rpc.LockReply) error {
	for _, p := range s.Recipients() {
		if !slices.Contains(reply.Recipients, p.Name) && recipients.Try(p.Key) == nil { // verify reports a key that is of no use
			return cluster.Errorf(cluster.CodeBusy, "its lock key is not encrypted to %s", p.Name)
		}
	}
	return nil
}

// explainIfLocked explains an error: a candidate that waits to be unlocked does not answer.
func explainIfLocked(ctx context.Context, r *engine.Run, n *state.Node, err error) error {
	if err == nil || ctx.Err() != nil {
		return err
	}
	if s, serr := r.Master.Inspect(ctx, n.UUID); serr == nil && s.MasterdLocked {
		return fmt.Errorf("it waits for somebody to unlock it: gnt-cluster unlock %s", n.Name)
	}
	return err
}

// maxTPMProblem limits what a warning quotes of a node's TPM.
const maxTPMProblem = 300
