package jobs

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/safetext"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/masterd/engine"
	"rolekey/masterd/ops"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// The nodes have keyTypeTimeout to say whether their sshd accepts a key type. If a revocation is waiting
// in the queue, they have only keyTypeGrace.
const (
	keyTypeTimeout = 5 * time.Second
	keyTypeGrace   = engine.SuspendGrace
)

// maxReasons is the maximum number of different reasons that the refusal of a key type gives.
const maxReasons = 5

// keyTypeAnswer is a node's verdict on a key type.
type keyTypeAnswer = engine.Answer[rpc.SSHJudgeReply]

// checkKeyType returns an error if the parameters after have a new SSH key type or size that the sshd of
// an online node is known to refuse. Otherwise it reports the nodes for which that is not known. It must
// be called before the change is committed.
func checkKeyType(ctx context.Context, r *engine.Run, after state.Params) error {
	spec := after.SSH().KeySpec()
	if !usesSSHKeys(after) || spec == r.State().Params.SSH().KeySpec() {
		return nil
	}

	answers := askAboutKeyType(ctx, r, spec)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}

	if reasons := explainRefusals(answers); reasons != "" {
		err := ops.Prereq(roles.WrongState, "Master candidates could not log in to every node with %s keys: %s", spec, reasons)
		err.Hint = "Change that setting of sshd, or choose a key type and size that every node accepts"
		return err
	}
	reportUnjudged(r, spec, answers)
	return nil
}

// reportKeyType is for a committed change of the parameters that checkKeyType has not judged. If the change
// brings a key type into use, it reports the nodes whose sshd refuses that type. If the type is new, it
// also reports the nodes for which that is not known.
func reportKeyType(ctx context.Context, r *engine.Run, before, after state.Params) {
	spec := after.SSH().KeySpec()
	isNew := spec != before.SSH().KeySpec()
	if !usesSSHKeys(after) || (usesSSHKeys(before) && !isNew) {
		return
	}

	answers := askAboutKeyType(ctx, r, spec)
	for _, a := range answers {
		if a.Err == nil && len(a.Reply.KeyType) > 0 {
			r.Report(describeRefusal(a.Node.Name, spec, a.Reply))
		}
	}

	if isNew {
		reportUnjudged(r, spec, answers)
	}
}

// warnOfKeyType warns if the sshd of a node that has come back online refuses the cluster's key type, which
// may have changed in its absence. If the node cannot tell, nothing is reported, because the job promises
// nothing about logins.
func warnOfKeyType(ctx context.Context, r *engine.Run, node cluster.NodeID) {
	params := r.State().Params
	if !usesSSHKeys(params) {
		return
	}

	ctx, stop := limitJudgment(ctx, r)
	defer stop()

	spec := params.SSH().KeySpec()
	if reply, err := r.JudgeSSHD(ctx, node, rpc.SSHJudgeRequest{KeyType: &spec}); err == nil && len(reply.KeyType) > 0 {
		f := describeRefusal(r.NameNode(node), spec, reply)
		f.Advisory = true
		r.Report(f)
	}
}

func describeRefusal(node cluster.Name, spec cluster.SSHKeySpec, reply rpc.SSHJudgeReply) finding.Finding {
	return finding.Finding{
		Code:     "key-type-refused",
		Subjects: finding.AboutNode(node, reply.KeyType.JoinTexts()),
		Text:     fmt.Sprintf("master candidates cannot log in with their %s keys", spec),
		Remedies: []finding.Remedy{finding.RunOnNode(node, "noded check").WithCondition("for the remedy")},
	}
}

// usesSSHKeys reports whether candidates log in to nodes with the cluster's keys.
func usesSSHKeys(p state.Params) bool { return p.SSHSetup && p.SSHReach != cluster.ReachNone }

// askAboutKeyType asks all nodes whether their sshd would refuse the candidates' keys of the given type.
func askAboutKeyType(ctx context.Context, r *engine.Run, spec cluster.SSHKeySpec) []keyTypeAnswer {
	ctx, stop := limitJudgment(ctx, r)
	defer stop()

	return engine.AskNodes(ctx, r, keyTypeTimeout, func(ctx context.Context, node cluster.NodeID) (rpc.SSHJudgeReply, error) {
		reply, err := r.JudgeSSHD(ctx, node, rpc.SSHJudgeRequest{KeyType: &spec})
		if err != nil && ctx.Err() != nil {
			err = errors.New("it did not answer in time")
		}
		return reply, err
	})
}

// limitJudgment returns a context that ends after keyTypeTimeout, or earlier for a waiting revocation. A
// goroutine watches the queue. The returned function stops that goroutine and waits for it to exit.
func limitJudgment(ctx context.Context, r *engine.Run) (limit context.Context, stop func()) {
	limit, cancel := slack.WithTimeout(ctx, keyTypeTimeout)

	var watcher task.Fanout
	watcher.Go(func() {
		defer cancel()
		if task.Pause(limit, keyTypeGrace, nil) != nil {
			return
		}

		changed := r.Master.Watch()
		for !r.IsRevocationWaiting() && engine.AwaitChannel(limit, changed) == nil {
			changed = r.Master.Watch()
		}
	})

	return limit, func() { cancel(); watcher.Wait() }
}

// explainRefusals names the nodes that refuse a key type, grouped by their reasons. It returns "" if no
// node refuses it.
func explainRefusals(answers []keyTypeAnswer) string {
	var reasons []string
	nodes := map[string][]string{}
	for _, a := range answers {
		if a.Err != nil || len(a.Reply.KeyType) == 0 {
			continue
		}

		reason := safetext.Line(a.Reply.KeyType[0].Text)
		if nodes[reason] == nil {
			reasons = append(reasons, reason)
		}
		nodes[reason] = append(nodes[reason], string(a.Node.Name))
	}

	var parts, others []string
	for i, reason := range reasons {
		if i < maxReasons {
			parts = append(parts, "on "+engine.JoinNodes(nodes[reason])+", "+reason)
		} else {
			others = append(others, nodes[reason]...)
		}
	}
	if len(others) > 0 {
		parts = append(parts, "other settings of sshd refuse them on "+engine.JoinNodes(others))
	}
	return strings.Join(parts, "; ")
}

// reportUnjudged reports each node that has not said whether its sshd accepts a new key type. Such a node
// makes the job incomplete, unless it is marked offline.
func reportUnjudged(r *engine.Run, spec cluster.SSHKeySpec, answers []keyTypeAnswer) {
	for _, a := range answers {
		if a.Err != nil {
			r.Report(finding.Finding{
				Code:     "key-type-unknown",
				Subjects: finding.AboutNode(a.Node.Name, a.Err.Error()),
				Text:     fmt.Sprintf("it is not known whether sshd accepts %s keys", spec),
				Advisory: errors.Is(a.Err, engine.ErrOffline),
				Remedies: []finding.Remedy{finding.RunInCluster("gnt-cluster verify").WithCondition("to try the logins with the new keys")},
			})
		}
	}
}
