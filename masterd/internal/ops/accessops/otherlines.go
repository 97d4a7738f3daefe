package accessops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/internal/engine"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// stepOtherLines warns of lines that Rolekey did not write and that defeat a change of a
// person's access. Releases that do not know the step skip it.
const stepOtherLines roles.StepKind = "other-lines"

// touchesSSH reports whether the operation gives SSH keys, or limits them.
func (op *adminRequest) touchesSSH() bool {
	return op.SSH != nil || len(op.AddSSH) > 0 || op.From != nil || op.Until != nil || op.On != nil
}

// otherLinesLimit is how long a job waits for the nodes' lists of lines.
const otherLinesLimit = 5 * time.Second

// warnOfOtherLines names the lines because of which the limits of a person do not hold, or the
// person gets no shell. An operation that limits existing access is incomplete on nodes with
// such lines, and on offline ones. p may be nil.
func warnOfOtherLines(ctx context.Context, r *engine.Run, op *adminRequest, p *state.Admin) {
	if p != nil && len(p.SSH) > 0 {
		s := cmp.Or(op.former.planned, r.State())
		warnOfOtherLinesOf(ctx, r, []keyedPerson{{p, op.narrowsAccess() || repeatsOptions(s, r.Body()), op.New && op.setsLimits() && isNarrowed(s, op.Name)}})
	}
}

// keyedPerson is a person whose SSH keys an operation gives or limits.
type keyedPerson struct {
	*state.Admin
	narrowed bool // the operation limits access that the keys had
	repeated bool // it repeats such a limit, which an offline node may have already
}

// warnOfOtherLinesOf is warnOfOtherLines for many people. It asks each node once.
func warnOfOtherLinesOf(ctx context.Context, r *engine.Run, people []keyedPerson) {
	if len(people) == 0 {
		return
	}
	var silent []string
	for _, a := range engine.AskNodes(ctx, r, otherLinesLimit, r.Master.RootKeys) {
		if a.Err != nil || len(a.Reply.Problems) > 0 {
			silent = append(silent, string(a.Node.Name))
		}
		for _, p := range people {
			judgeOtherLines(r, p, a)
		}
	}
	if len(silent) > 0 && slices.ContainsFunc(people, func(p keyedPerson) bool { return p.IsLimited() || p.Scope != nil }) {
		r.Log(" - INFO: These nodes did not say whether the keys also stand in lines that Rolekey did not write: " +
			engine.JoinNodes(silent) + ". When they answer, gnt-cluster verify finds such lines")
	}
}

// judgeOtherLines warns of the lines of one node that have the keys of a person.
func judgeOtherLines(r *engine.Run, p keyedPerson, a engine.Answer[rpc.RootKeysReply]) {
	inScope := r.State().IsInScope(p.Admin, a.Node)
	if p.narrowed && inScope && errors.Is(a.Err, engine.ErrOffline) {
		r.Log(fmt.Sprintf(" - WARNING: Node %s is offline, so the new limits of %s may not hold there until it is back", a.Node.Name, p.Name))
		r.MarkIncomplete(a.Node.Name)
	}
	for _, k := range a.Reply.Keys {
		if text := judgeOtherLine(p.Admin, a.Node.Name, inScope, k); text != "" {
			r.Log(" - WARNING: " + text)
		}
		if (p.narrowed || p.repeated) && roles.HasSSHKey(p.SSH, k.Key) && !k.Refuses {
			r.MarkIncomplete(a.Node.Name)
		}
	}
}

// judgeOtherLine returns the warning for one line, or "".
func judgeOtherLine(p *state.Admin, node cluster.Name, inScope bool, k rpc.RootKey) string {
	if !roles.HasSSHKey(p.SSH, k.Key) {
		return ""
	}
	key, place := sshkeys.Fingerprint(k.Key), fmt.Sprintf("line %d of %.200q, which Rolekey did not write", k.Line, k.File)
	switch {
	case !inScope && k.Refuses:
	case !inScope:
		return fmt.Sprintf("The scope of %s does not hold on node %s%s: the key %s is in %s. Remove that line", p.Name, node, describeForced(k), key, place)
	case p.IsLimited() && !k.Refuses:
		return fmt.Sprintf("The limits of %s (--from, --until) do not hold on node %s%s: the key %s is also in %s. Remove that line", p.Name, node, describeForced(k), key, place)
	case p.Options.Find(k.Key).VerifyRequired && !k.Refuses:
		return fmt.Sprintf("The options of the key %s of %s may not hold on node %s: it is also in %s. Remove that line", key, p.Name, node, place)
	case k.HidesShell():
		return fmt.Sprintf("The key %s of %s opens no shell on node %s: sshd first finds it in %s, and that line forces a command. Remove the line, or move it below the line END ROLEKEY",
			key, p.Name, node, place)
	}
	return ""
}

// describeForced qualifies what a line opens, if that is no shell.
func describeForced(k rpc.RootKey) string {
	if k.ForcesCommand() {
		return ", for a forced command"
	}
	return ""
}
