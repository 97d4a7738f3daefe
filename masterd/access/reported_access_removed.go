package access

import (
	"maps"
	"slices"
	"sync"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// examineMachine finds the access that was last seen on a removed machine. It uses the machine's last
// report if this master has that report. Otherwise it uses the observations that are saved in the
// replicated state.
//
// Callers must read the result only through its listReportedAccess method. The result's field accessPaths
// contains remedies that work only for a node that is still in the cluster.
func (a *assessment) examineMachine(machine *state.RemovedMachine) *member {
	r := a.Nodes[machine.Node].Report
	m := &member{
		assessment: a,
		node:       &state.Node{UUID: machine.Node, Name: machine.Name},
		heard:      Node{Report: r, Answers: true, Enforces: true, Ack: rpc.MapAck{Durable: true}},
	}
	m.heard.KeyFiles = a.Nodes[machine.Node].KeyFiles

	if r != nil {
		m.reported = state.CompletedRevocations{Version: r.enforced, Time: r.Time}
		for _, fingerprint := range machine.Keys {
			if k := m.findSSHKey(fingerprint); k != nil {
				m.pending = append(m.pending, k)
			}
		}
	}

	// The machine will never report again, so also record the access of keys that are still valid, in
	// case they are revoked later.
	m.assumedRevoked = machine.Keys
	m.checkUnmanagedLines()
	m.checkRootKeys(a.getFullKeySearch())
	if r != nil {
		m.checkAccounts()
		m.checkConnections()
	}
	m.assumedRevoked = nil

	if r != nil {
		m.checkLeftovers()
		m.checkUnknownSessions()
		m.checkOffers()
	}

	m.noteReportedAccess()
	m.noteSource()
	m.unanswered = m.listUnanswered()
	return m
}

// addReportedAccessOnMachine records the access that was last seen on a removed machine, such as
// hand-written authorized_keys lines. Such access does not end when Rolekey's own lines on the machine
// expire.
//
// In the list of remaining access, this access is merged into the key owner's entry for the machine. If
// the access has no expiry, the whole entry is shown without an expiry date.
func (a *assessment) addReportedAccessOnMachine(out entries, machine *state.RemovedMachine) {
	m := a.examineMachine(machine)
	routine := sync.OnceValue(a.indexRoutineKeys)
	var all []accessPath
	for _, s := range m.listReportedAccess() {
		if s.Credential == remaining.Connection && routine()[m.findSSHKey(s.Key)] {
			continue // a routine renewal leaves the connections of the old key open on purpose
		}

		all = append(all, m.restoreAccessPaths(s)...)
		if s.Reason == remaining.OtherSource {
			all = append(all, a.describeSourceOnMachine(machine, s.Cause)...)
		}
	}

	onMember := entries{}
	for _, f := range all {
		onMember.add(f)
	}
	for _, f := range all {
		isOwnKey := f.holder == remaining.Holder{Kind: remaining.Node, Name: string(machine.Name)}
		if isOwnKey || f.isWaived(a.dismissed) {
			continue
		}

		if f.reason != remaining.OtherSource { // describeSourceOnMachine has judged those
			f.wasDismissed = a.dismissed[f.cause] || (f.severity.IsDismissible() && a.dismissed[a.identifyEntry(onMember[f.entryKey])])
		}

		f.subjects = nil // a removed machine reports nothing new
		f.entryKey = entryKey{holder: f.holder, reason: remaining.RemovedMachine, class: f.class}
		f.detail = "at its last report, " + f.detail
		f.until = f.expiry
		f = a.placeOnMachine(machine, f)
		f.remedies = slices.Insert(f.remedies, len(f.remedies)-1, a.adviseClosing(machine)) // keep the dismissal as the last step
		out.add(f)
	}
}

// adviseClosing returns the remedy for access on a removed machine that Rolekey did not grant. If a
// member has the machine's name or address, the remedy is not for a node, so that nobody applies it to
// that member.
func (a *assessment) adviseClosing(machine *state.RemovedMachine) finding.Remedy {
	const advice = "close this access by hand, because noded leave keeps it"
	if a.findSuccessor(machine.Node, machine.Name) == nil {
		return adviseOnNode(machine.Name, advice)
	}

	place := "on the former machine"
	if len(machine.Addresses) > 0 {
		place += " at " + machine.Addresses[0].String()
	}
	return finding.GiveAdvice(place + ", " + advice)
}

// describeSourceOnMachine handles a removed machine whose sshd had an additional source of keys, such
// as an AuthorizedKeysCommand. That source may still contain people's revoked SSH keys. The result has
// one record of possible access for each such key.
func (a *assessment) describeSourceOnMachine(machine *state.RemovedMachine, cause string) (list []accessPath) {
	for _, k := range a.selectKeysOf(machine.Node, a.keys) {
		wasGiven := !k.Version.Newer(machine.Version) || slices.Contains(machine.Keys, k.Fingerprint)
		if isPersonalSSHKey(k) && wasGiven {
			f := describeKey(k, remaining.OtherSource, remaining.SSHKey)
			f.severity = remaining.Waiting
			f.cause = cause
			f.wasDismissed = a.wasSourceDismissed(machine, k, cause)
			f.detail = "sshd had another source of keys, whose keys Rolekey cannot see"
			list = append(list, f)
		}
	}
	return list
}

// noteMachineGaps records, in the parameter all, which removed machines could not be checked for
// the given keys. Only people's SSH keys are considered.
//
// A machine without an entry in the list of remaining access is skipped. Either the administrator has
// dismissed such a machine, or the keys on the machine have expired.
func (a *assessment) noteMachineGaps(all gaps, keys []*state.RevokedKey) {
	isOfPerson := map[string]bool{}
	for _, k := range keys {
		isOfPerson[k.Fingerprint] = isPersonalSSHKey(k)
	}
	isUnchecked := func(e remaining.Entry) bool {
		return e.Holder.Kind == remaining.Person && slices.ContainsFunc(e.Keys, func(key string) bool { return isOfPerson[key] })
	}
	isUnknown := func(s remaining.ReportedAccess) bool { return s.Reason == remaining.Unknown }

	for i := range a.Revocations.Machines {
		machine := &a.Revocations.Machines[i]
		list := a.listEntriesOn(machine)
		if len(list) == 0 || len(keys) == 0 {
			continue
		}
		if slices.ContainsFunc(list, isUnchecked) || slices.ContainsFunc(a.examineMachine(machine).listReportedAccess(), isUnknown) {
			all.notePlace(gapRemoved, gapPlace{node: machine.Name})
		}
	}
}

// noteUnsearchedMachines records removed machines as "not checked" in the parameter all. When a
// node loses its role, the other machines are searched for that node's own SSH keys, but a removed
// machine cannot be searched.
//
// If a node name is given, only that node's keys are considered. A removed machine without an entry in
// the list of remaining access is skipped, as in noteMachineGaps.
func (a *assessment) noteUnsearchedMachines(all gaps, holder cluster.Name) {
	keys := slices.Concat(slices.Collect(maps.Values(a.getRootKeySearch().lost))...)
	for i := range a.Revocations.Machines {
		machine := &a.Revocations.Machines[i]
		isSought := func(k rootAccountKey) bool { return k.name != machine.Name && (holder == "" || k.name == holder) }
		if slices.ContainsFunc(keys, isSought) && len(a.listEntriesOn(machine)) > 0 {
			all.notePlace(gapRemoved, gapPlace{node: machine.Name})
		}
	}
}

// listEntriesOn returns the remaining access on a removed machine, except what the administrator has
// dismissed.
func (a *assessment) listEntriesOn(machine *state.RemovedMachine) remaining.List {
	own := entries{}
	a.addRemovedMachine(own, machine)
	listed, _ := own.split(a.dismissed, a.identifyEntry)
	return listed
}
