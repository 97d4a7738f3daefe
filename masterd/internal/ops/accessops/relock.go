package accessops

import (
	"context"
	"errors"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/internal/input/recipients"
	"rolekey/internal/safetext"
	"rolekey/internal/task"
	"rolekey/masterd/internal/engine"
	"rolekey/masterd/internal/health"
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

// warnOfOldCopies says what a removed key still decrypts. owners is accessNote.Person, and again
// says that a candidate keeps its old data keys.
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
	if owners == state.SharedRecipient { // for the key of a person, health.WarnOfRecoveryKey gives this advice
		key, about = "the earlier unlock key", nil
		remedies = append(remedies, health.AdviseNewRecoveryKey(r.State()).WithCondition("if it also opens the recovery key"))
	}
	r.ReportWarning("old-copies", about, "with "+key+", earlier backups and copies of disks can still be decrypted", remedies...)
}

// reportNotLocked reports a candidate whose disk does not follow a change of the locks.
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
	return []finding.Remedy{finding.RunInCluster("gnt-cluster unlock " + string(node))}
}

// awaitAllLocks waits until the keyring of every candidate follows the state. It returns why
// others do not.
func awaitAllLocks(ctx context.Context, r *engine.Run) map[cluster.NodeID]error {
	ctx, cancel := context.WithTimeout(ctx, lockLimit)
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
	warnOfCredentials(r, s.Candidates(), credentials)
	return missed
}

// warnOfCredentials names the candidates whose TPM has not followed a change of the lock key.
func warnOfCredentials(r *engine.Run, nodes []*state.Node, credentials []rpc.TPMState) {
	for i, n := range nodes {
		if credentials[i].Broken() {
			r.ReportWarning("tpm-broken", finding.AboutNode(n.Name, safetext.Shorten(safetext.Line(credentials[i].Problem), maxTPMProblem)),
				"the TPM does not unlock the node, so it stays locked after the next reboot", finding.RunOnNode(n.Name, "gnt-cluster unlock --enroll-tpm"))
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
		return errAwaitsUnlock
	}
	return err
}

// maxTPMProblem limits what a warning quotes of a node's TPM.
const maxTPMProblem = 300
