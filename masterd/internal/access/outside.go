package access

import (
	"fmt"
	"slices"
	"time"

	"rolekey/internal/finding"
	"rolekey/internal/remaining"
	"rolekey/masterd/state"
)

// addDisks lists the removed recipient keys that still open a disk.
func (a *assessment) addDisks(out entries) {
	for _, d := range a.Revocations.Disks {
		for _, k := range a.Revocations.Recipients {
			if a.isOpenedBy(d, k) {
				out.add(a.describeDisk(d, k))
			}
		}
	}
}

// isOpenedBy reports whether a disk may still be locked to a removed recipient key.
func (a *assessment) isOpenedBy(d state.Disk, k state.RevokedRecipient) bool {
	return max(d.Generation, a.Nodes[d.Node].Generation) < k.Generation && !a.isErased(d)
}

// isErased reports whether a former candidate has told this master that it holds no keys.
func (a *assessment) isErased(d state.Disk) bool {
	return !d.Left.IsZero() && !d.Left.Newer(a.Nodes[d.Node].Erased)
}

func (a *assessment) describeDisk(d state.Disk, k state.RevokedRecipient) exposure {
	n := a.State.Node(d.Node)
	f := exposure{
		entryKey: entryKey{holder: k.Holder, node: d.Node, reason: remaining.OldLock, class: remaining.RecipientKey}, name: d.Name, severity: chooseSeverity(n),
		credential: remaining.RecipientKey, revocation: revocation{version: k.Version, number: int64(k.Generation)},
	}
	if n != nil {
		f.name = n.Name
	} else {
		f.cause = identifyMachine(d.Node)
	}
	f.detail, f.remedies = a.explainDisk(d, n)
	return f
}

func (a *assessment) explainDisk(d state.Disk, n *state.Node) (detail string, remedies []finding.Remedy) {
	const former = "the machine was a master candidate, and has not confirmed that it destroyed its keys, so its disk may open with the key"
	switch {
	case n == nil:
		return former, a.adviseLeave(d.Node, d.Name)
	case !d.Left.IsZero():
		return former, a.describeMember(n).adviseContact()
	case a.Nodes[d.Node].Ack.MasterdLocked:
		return "the candidate is locked, so its disk still opens with the key",
			[]finding.Remedy{finding.RunOnWorkstation("gnt-cluster unlock " + string(n.Name) + " --identity FILE")}
	}
	return "the candidate has not confirmed a new lock, so its disk may open with the key", []finding.Remedy{
		finding.RunOnNode(n.Name, "systemctl restart rolekey-masterd").WithCondition("while the other candidates run and are unlocked"),
		finding.GiveAdvice("unlock the node if it asks").WithCondition("then"),
		adviseOnLoss(n),
	}
}

// addMachines lists the keys that removed machines still accept.
func (a *assessment) addMachines(out entries) {
	for i := range a.Revocations.Machines {
		m := &a.Revocations.Machines[i]
		if len(m.People) > 0 && !a.hasPassedOn(m.Node, m.Expiry.People) {
			out.add(a.placeOnMachine(m, describeMachine(m)))
		}
		for _, fingerprint := range m.Keys {
			if k := a.byPrint[fingerprint]; k != nil && k.Credential == remaining.SSHKey && k.Node != m.Node {
				a.addMachineKey(out, m, k)
			}
			if k := a.findPartialOn(m.Node, fingerprint); k != nil { // merged records must not change the ID
				a.addMachineKey(out, m, &state.RevokedKey{Holder: k.Holder, Credential: k.Credential, Fingerprint: fingerprint, Version: m.Version, Time: k.Time})
			}
		}
	}
}

// describeMachine returns the exposure about the machine as a whole.
func describeMachine(m *state.RemovedMachine) exposure {
	return exposure{
		entryKey:   entryKey{holder: remaining.Holder{Kind: remaining.Node, Name: string(m.Name)}, reason: remaining.RemovedMachine, class: remaining.SSHKey},
		credential: remaining.SSHKey, keys: m.Keys, people: m.People, revocation: revocation{version: m.Version}, until: m.Expiry.People,
		detail: "the machine was removed from the cluster, and still accepts the SSH keys of its last map, among them those of " + joinSome(m.People, maxNames, ", "),
	}
}

// addMachineKey lists a key that was revoked before it expired on a removed machine. The
// connections of a person remain after that.
func (a *assessment) addMachineKey(out entries, m *state.RemovedMachine, k *state.RevokedKey) {
	f := describeKey(k, remaining.RemovedMachine, remaining.SSHKey)
	f.until, f.detail = m.FindExpiry(k), "the machine was removed from the cluster, so it hears of no revocation"
	if a.hasPassedOn(m.Node, f.until) {
		if k.Holder.Kind != remaining.Person || slices.MaxFunc([]time.Time{k.Time, k.Ends}, time.Time.Compare).After(m.Expiry.People) {
			return
		}
		f.credential, f.until, f.detail = remaining.Connection, time.Time{}, f.detail+". The key has expired there, but its connections may be open"
	}
	out.add(a.placeOnMachine(m, f))
}

func (a *assessment) placeOnMachine(m *state.RemovedMachine, f exposure) exposure {
	f.node, f.name, f.severity, f.remedies = m.Node, m.Name, remaining.Listed, a.adviseLeave(m.Node, m.Name)
	f.cause = identifyMachine(m.Node)
	f.setEnd(f.until, a.Clocks.FindMargin(m.Node))
	return f
}

// addGrants lists the revoked certificates of services that have not expired.
func (a *assessment) addGrants(out entries) {
	for _, g := range a.Revocations.Grants {
		if a.hasPassed(g.Expires) {
			continue
		}
		what := "revoked certificates"
		if len(g.Grants) > 0 {
			what = "the revoked certificates of grant " + joinSome(g.Grants, maxNames, ", ")
		}
		out.add(exposure{
			entryKey: entryKey{holder: g.Holder, reason: remaining.OnlyExpires, class: remaining.Certificate}, severity: remaining.Listed,
			credential: remaining.Certificate, revocation: revocation{version: g.Version, number: g.Expires.Unix()}, until: g.Expires,
			detail:   "programs that do not read the newest crl.pem accept " + what,
			remedies: []finding.Remedy{adviseDismissal("if all programs read it, or no copy of the key exists")},
		})
	}
}

// addForgotten says that the list may be incomplete because the record has reached a limit.
func (a *assessment) addForgotten(out entries) {
	if n := a.Revocations.Forgotten; n > 0 {
		out.add(exposure{
			entryKey: entryKey{holder: remaining.Forgotten, reason: remaining.Unknown, class: remaining.SSHKey}, severity: remaining.Listed,
			credential: remaining.SSHKey, revocation: revocation{number: int64(n)},
			detail:   fmt.Sprintf("the record of revocations is full, and has dropped its %d oldest items", n),
			remedies: []finding.Remedy{finding.RunInCluster("gnt-cluster admin found").WithCondition("to check the keys in other lines"), adviseDismissal("then")},
		})
	}
}
