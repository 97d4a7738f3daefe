package jobs

import (
	"context"
	"errors"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/input/recipients"
	"rolekey/internal/report/finding"
	"rolekey/internal/safetext"
	"rolekey/internal/task"
	"rolekey/masterd/engine"
	"rolekey/masterd/health"
	"rolekey/masterd/opcode"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// stepRelock is the step that runs after recipient keys or the unlock key have changed. It waits until
// the candidates have applied the change, which requires new data keys if a key was revoked.
const stepRelock roles.StepKind = "relock"

// lockTimeout is how long a candidate may take to encrypt its data with new keys.
const lockTimeout = time.Minute

// relockData waits until the candidates have applied a change to the set of keys that can unlock them,
// and reports the candidates that have not. If a key was revoked, it also warns about what that key can
// still decrypt.
func relockData(ctx context.Context, r *engine.Run, left *engine.Checkpoint) error {
	note, err := engine.ReadNote[accessNote](left)
	if err != nil {
		return err
	}

	text, again := "has not encrypted its data with new keys yet", false
	if note.Person == "" {
		text = "cannot be unlocked with the new key yet"
	}

	if r.State().Lock.On {
		missed := awaitAllLocks(ctx, r)
		for _, n := range r.State().Candidates() {
			if err := missed[n.UUID]; err != nil {
				reportNotLocked(r, n, text, err)
				again = true
			}
		}
	}

	if note.Person != "" {
		warnOfOldCopies(r, note.Person, again)
	}
	return nil
}

// warnOfOldCopies warns that a revoked key can still decrypt earlier backups and disk copies. The
// argument owners says whose key was revoked, as in accessNote.Person. The parameter again is true
// if a candidate has yet to re-encrypt its data with new keys. The warning then advises repeating
// the remedies later.
func warnOfOldCopies(r *engine.Run, owners string, again bool) {
	remedies := []finding.Remedy{finding.RunInCluster("gnt-cluster renew-crypto --all").WithCondition("if somebody may have them")}
	if names := listSecrets(r.State()); names != "" {
		remedies = append(remedies, replaceSecrets.WithCondition("then, for each of "+names))
	}
	if again {
		remedies = append(remedies, finding.GiveAdvice("repeat that, because until then the key also opens what they store").
			WithCondition("when all candidates have new data keys"))
	}

	key := "the recipient key"
	about := finding.About(finding.KindPerson, owners)
	if owners == state.SharedRecipient {
		// For the unlock key, also advise replacing the recovery key. For a person's key,
		// health.WarnOfRecoveryKey gives that advice.
		key, about = "the earlier unlock key", nil
		remedies = append(remedies, health.AdviseNewRecoveryKey(r.State()).WithCondition("if it also opens the recovery key"))
	}
	r.ReportWarning("old-copies", about, "with "+key+", earlier backups and copies of disks can still be decrypted", remedies...)
}

// reportNotLocked reports that candidate n has not applied an autolock change to its disk. The
// parameter why is the cause. A nil error means that n did lock its data, but only after the job
// had renewed the cluster's keys.
func reportNotLocked(r *engine.Run, n *state.Node, text string, why error, remedies ...finding.Remedy) {
	r.ReportWithResult(finding.Finding{
		Code:     "not-locked",
		Subjects: finding.AboutNode(n.Name, explainMissedLock(why)),
		Text:     text,
		Remedies: append(adviseUnlock(n.Name, why), remedies...),
	}, opcode.ResultNotLocked, string(n.Name))
}

var errAwaitsUnlock = errors.New("it waits for somebody to unlock it")

func adviseUnlock(node cluster.Name, why error) []finding.Remedy {
	if !errors.Is(why, errAwaitsUnlock) {
		return nil
	}
	return []finding.Remedy{finding.AdviseUnlock(node)}
}

// awaitAllLocks waits until every candidate's keyring matches the autolock settings in the state. It
// returns an error for each candidate that failed or timed out.
func awaitAllLocks(ctx context.Context, r *engine.Run) map[cluster.NodeID]error {
	ctx, cancel := context.WithTimeout(ctx, lockTimeout)
	defer cancel()

	s := r.State()
	missed := map[cluster.NodeID]error{}
	answers := task.Collect(s.Candidates(), task.Unlimited, func(n *state.Node) (rpc.LockReply, error) {
		return awaitLock(ctx, r, n, rpc.LockRequest{Generation: s.Lock.Generation, On: s.Lock.On})
	})

	var names []string
	var credentials []rpc.TPMState
	for _, a := range answers {
		credentials = append(credentials, a.Value.TPM)
		if a.Err != nil {
			missed[a.Item.UUID] = a.Err
			names = append(names, string(a.Item.Name))
		}
	}

	what := "data keys: locked"
	if !s.Lock.On {
		what = "data keys: unlocked"
	}
	r.AddPhaseProgress(what, len(s.Candidates()), names)
	warnOfBrokenTPMs(r, s.Candidates(), credentials)
	return missed
}

// warnOfBrokenTPMs warns about each candidate whose TPM cannot unlock it after a change of the lock
// key. credentials[i] is the TPM state of nodes[i].
func warnOfBrokenTPMs(r *engine.Run, nodes []*state.Node, credentials []rpc.TPMState) {
	for i, n := range nodes {
		if credentials[i].Broken() {
			r.ReportWarning("tpm-broken", finding.AboutNode(n.Name, safetext.Shorten(safetext.Line(credentials[i].Problem), maxTPMProblem)),
				"the TPM does not unlock the node, so it stays locked after the next reboot", finding.RunOnNode(n.Name, "gnt-cluster unlock --enroll-tpm"))
		}
	}
}

// awaitLock polls candidate n until its keyring has the lock mode and key generation in req and, with
// autolock on, can be unlocked by all usable recipient keys.
func awaitLock(ctx context.Context, r *engine.Run, n *state.Node, req rpc.LockRequest) (reply rpc.LockReply, err error) {
	err = engine.RetryWhile(ctx, retryLimit, retryPause, engine.IsTransient, func() error {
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

// checkRecipients returns an error if a candidate's lock key is not yet encrypted to all recipients.
// Comparing key generations would not detect this, because adding a person does not start a new
// generation.
func checkRecipients(s *state.State, reply rpc.LockReply) error {
	for _, p := range s.Recipients() {
		// Ignore keys that cannot be used for encryption; "gnt-cluster verify" reports them.
		if !slices.Contains(reply.Recipients, p.Name) && recipients.Try(p.Key) == nil {
			return cluster.Errorf(cluster.CodeBusy, "its lock key is not encrypted to %s", p.Name)
		}
	}
	return nil
}

// explainIfLocked replaces err with errAwaitsUnlock if candidate n is waiting to be unlocked, which
// explains why it did not respond. Otherwise it returns err.
func explainIfLocked(ctx context.Context, r *engine.Run, n *state.Node, err error) error {
	if err == nil || ctx.Err() != nil {
		return err
	}
	if s, serr := r.Master.Inspect(ctx, n.UUID); serr == nil && s.MasterdLocked {
		return errAwaitsUnlock
	}
	return err
}

// maxTPMProblem is the maximum length of a node's TPM error message in a warning.
const maxTPMProblem = 300
