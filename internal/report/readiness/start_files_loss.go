package readiness

import (
	"strings"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/safetext"
)

// RestartMasterd is the command that gives masterd a lost directory back. Its systemd unit lets masterd
// write only in a mount of that directory, and the mount ends when the directory is deleted.
const RestartMasterd = "systemctl restart rolekey-masterd"

const reboot = "systemctl reboot"

// RestartsDaemon reports whether the command of r, or one of the commands that it joins, restarts noded or
// masterd. Remedies have no member that would tell.
func RestartsDaemon(r finding.Remedy) bool {
	return strings.Contains(r.Command, "systemctl restart rolekey-")
}

// ErrStillMember refuses an init, join or restore on a node that runs only from its daemons' memory.
var ErrStillMember = cluster.Errorf(cluster.CodeConflict, "this node is still in a cluster, although its files are lost").
	WithHint("do not restart the daemons or the machine yet; noded check prints the steps")

// StateLoss describes a node that has a fault of the kind State, Folder or Wiped, and what is known about the
// other candidates. Both "noded check" and "gnt-cluster verify" derive their steps from it.
type StateLoss struct {
	Kind     FileKind
	Name     cluster.Name
	On       string // the Remedy.Node of the steps on the node; empty for the machine being checked
	BackupOn string // the Remedy.Node of the backup

	IsCandidate    bool
	IsMaster       bool
	HasRecoveryKey bool // true if the cluster has a recovery key
}

// DescribeCause returns the summary message under which the fault is reported.
func (l StateLoss) DescribeCause() string {
	if l.Kind == KindFolder && !l.IsCandidate {
		return "masterd has lost its directory, so this node cannot become a master candidate"
	}
	return l.Kind.DescribeCause()
}

// AdviseBackup returns the first step for a node whose masterd may hold the last copy of the cluster
// state. The backup is made on the given node.
func AdviseBackup(node string) finding.Remedy {
	return finding.RunOnNode(node, "gnt-cluster backup FILE --recipient KEY").WithCondition(noRestart + "; first")
}

// AdviseRestart returns the step that gives the daemons their directories back. It discards what they
// hold in memory.
func (l StateLoss) AdviseRestart(condition string) finding.Remedy {
	if l.Kind == KindWiped {
		return finding.RunOnNode(l.On, reboot).WithCondition(condition)
	}
	return finding.RunOnNode(l.On, RestartMasterd).WithCondition(condition)
}

// ListRestartSteps returns the steps for a Folder or Wiped fault, provided that the node is no candidate
// or that the candidate called successor is intact. condition applies to the first step that changes
// the node or its role. On a candidate, the caller puts a backup before these steps.
func (l StateLoss) ListRestartSteps(successor, condition string) (steps []finding.Remedy) {
	if l.IsMaster {
		steps = append(steps, finding.RunInCluster("gnt-cluster master-failover --to "+successor).WithCondition(condition))
		condition = "then, if the failover has succeeded"
	}

	steps = append(steps, l.AdviseRestart(condition))
	if l.Kind != KindWiped {
		return steps
	}
	return append(steps,
		finding.RunInCluster("gnt-node add --readd "+safetext.QuoteWord(string(l.Name))).
			WithCondition("then, if you trust the machine (this revokes its present keys, and it receives no revocations until it has joined)"),
		finding.RunOnNode(l.On, "noded join -").WithCondition("then, with that join token"))
}

// ListRestoreSteps returns all steps for the only candidate if it has no snapshot to send to a new
// candidate. The state in its memory then survives only in a backup.
func (l StateLoss) ListRestoreSteps() []finding.Remedy {
	restore := "gnt-cluster restore FILE --identity IDENTITY --node-name " + safetext.QuoteWord(string(l.Name))
	if l.HasRecoveryKey {
		restore += " --recovery-key RECOVERY"
	} else {
		restore += " --no-recovery-key"
	}

	steps := []finding.Remedy{
		AdviseBackup(l.BackupOn),
		finding.RunOnNode(l.On, restore+" --dry-run").WithCondition("then, to test that backup, because only a restore can save the state"),
		finding.RunOnNode(l.On, "noded leave --yes-do-it").
			WithCondition("then, if you accept the result of the dry run and can log in without the cluster's keys (this erases the state)"),
	}
	if l.Kind != KindState {
		steps = append(steps, l.AdviseRestart("then"))
	}

	// The other nodes still remember the master that has just left.
	return append(steps, finding.RunOnNode(l.On, restore+" --ignore-running-master").WithCondition("then"))
}
