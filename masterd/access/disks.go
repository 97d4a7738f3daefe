package access

import (
	"slices"

	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
)

// addDisks adds entries to out for removed recipient keys that may still decrypt the disk of a current
// or former master candidate.
func (a *assessment) addDisks(out entries) {
	for _, d := range a.Revocations.Disks {
		for _, k := range a.Revocations.Recipients {
			if a.isOpenedBy(d, k) {
				out.add(a.describeDisk(d, k))
			}
		}
	}
}

// isOpenedBy reports whether the removed recipient key k may still decrypt the disk d.
func (a *assessment) isOpenedBy(d state.Disk, k state.RevokedRecipient) bool {
	return max(d.Generation, a.Nodes[d.Node].Generation) < k.Generation && !a.isErased(d)
}

// isErased reports whether the keys on disk d have been destroyed. The disk's node must be a former
// master candidate, and must have confirmed the destruction to this master.
func (a *assessment) isErased(d state.Disk) bool {
	return !d.Left.IsZero() && !d.Left.Newer(a.Nodes[d.Node].Erased)
}

func (a *assessment) describeDisk(d state.Disk, k state.RevokedRecipient) accessPath {
	n := a.State.Node(d.Node)
	f := accessPath{
		entryKey:   entryKey{holder: k.Holder, node: d.Node, reason: remaining.OldLock, class: remaining.RecipientKey},
		name:       d.Name,
		severity:   chooseSeverity(n),
		credential: remaining.RecipientKey,
		revocation: revocation{version: k.Version, number: int64(k.Generation)},
		isAwaited:  a.isAwaited(n, k.Time) && !a.Nodes[d.Node].Ack.MasterdLocked,
	}

	if n != nil {
		f.name = n.Name
	} else {
		f.cause = remaining.IdentifyMachine(d.Node)
	}

	f.detail, f.remedies = a.explainDisk(d, n)
	return f
}

func (a *assessment) explainDisk(d state.Disk, n *state.Node) (detail string, remedies []finding.Remedy) {
	const former = "the machine was a master candidate, and has not confirmed that it destroyed its keys, " +
		"so its disk may open with the key"

	switch {
	case n == nil:
		return former, a.adviseLeave(d.Node, d.Name)
	case a.Nodes[d.Node].isTooOld:
		return tooOldText + ", so it cannot confirm that its disk does not open with the key", a.describeMember(n).adviseContact()
	case !d.Left.IsZero():
		return former, a.describeMember(n).adviseContact()
	case a.Nodes[d.Node].Ack.MasterdLocked:
		return "the candidate is locked, so its disk still opens with the key",
			[]finding.Remedy{finding.AdviseUnlock(n.Name)}
	}

	const unconfirmed = "the candidate has not confirmed a new lock, so its disk may open with the key"
	unlock := finding.AdviseUnlock(n.Name).WithCondition("if it is locked after a reboot, and " + finding.IfNotStolen)
	if !a.Nodes[d.Node].Answers {
		// The first remedy brings the node back, so unlocking it comes second.
		return unconfirmed, slices.Insert(a.describeMember(n).adviseContact(), 1, unlock)
	}
	return unconfirmed, []finding.Remedy{
		finding.RunOnNode(n.Name, "journalctl --unit=rolekey-masterd --lines=20").WithCondition("to find the cause"),
		finding.RunOnNode(n.Name, "systemctl restart rolekey-masterd").
			WithCondition("if masterd is stopped or hangs, while the other candidates run and are unlocked"),
		unlock,
		a.adviseOnLoss(n),
	}
}
