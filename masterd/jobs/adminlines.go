package jobs

import (
	"context"
	"fmt"
	"slices"

	"rolekey/cluster"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// stepOtherLines warns of lines that Rolekey did not write and that defeat a change of a
// person's access. Releases that do not know the step skip it.
const stepOtherLines roles.StepKind = "other-lines"

// touchesSSH reports whether the operation gives SSH keys, or limits them.
func (op *opAdmin) touchesSSH() bool {
	return op.SSH != nil || len(op.AddSSH) > 0 || op.From != nil || op.Until != nil
}

// warnOfOtherLines names the lines because of which the limits of a person do not hold, or the
// person gets no shell. p may be nil.
func (r *run) warnOfOtherLines(ctx context.Context, p *state.Admin) {
	if p == nil || len(p.SSH) == 0 {
		return
	}
	replies, silent := r.fetchRootKeys(ctx)
	var warnings []string
	for node, reply := range replies {
		for _, k := range reply.Keys {
			if text := judgeOtherLine(p, node, k); text != "" {
				warnings = append(warnings, text)
			}
		}
	}
	slices.Sort(warnings)
	for _, text := range warnings {
		r.say(" - WARNING: " + text)
	}
	if p.IsLimited() {
		r.saySilent(silent)
	}
}

// judgeOtherLine returns the warning for one line, or "".
func judgeOtherLine(p *state.Admin, node cluster.Name, k rpc.RootKey) string {
	if !roles.HasSSHKey(p.SSH, k.Key) {
		return ""
	}
	key, place := sshkeys.Fingerprint(k.Key), fmt.Sprintf("line %d of %.200q, which Rolekey did not write", k.Line, k.File)
	switch {
	case p.IsLimited() && !k.Refuses:
		return fmt.Sprintf("The limits of %s (--from, --until) do not hold on node %s%s: the key %s is also in %s. Remove that line", p.Name, node, describeForced(k), key, place)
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
