package access

import (
	"maps"
	"slices"
	"sync"

	"rolekey/cluster"
	"rolekey/internal/remaining"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// examineMachine finds the access that was last seen on a removed machine. It uses the machine's last
// report if this master has it, and otherwise the sightings saved in the state. Use only listSightings
// of the result, not its exposures, whose remedies assume a node that is still in the cluster.
func (a *assessment) examineMachine(machine *state.RemovedMachine) *member {
	r := a.Nodes[machine.Node].Report
	m := &member{
		assessment: a,
		node:       &state.Node{UUID: machine.Node, Name: machine.Name},
		heard:      Node{Report: r, Answers: true, Enforces: true, Ack: rpc.MapAck{Durable: true}},
	}
	m.heard.KeyFiles = a.Nodes[machine.Node].KeyFiles

	if r != nil {
		m.reported = state.Clearance{Version: r.enforced, Time: r.Time}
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

	m.noteSightings()
	m.noteSource()
	m.unanswered = m.listUnanswered()
	return m
}

// addSightingsOnMachine adds to out the access last seen on a removed machine that does not expire with
// the keys that Rolekey wrote, such as hand-written authorized_keys lines. This access is merged into
// the holder's entry for that machine, so access without an expiry removes the entry's expiry date.
func (a *assessment) addSightingsOnMachine(out entries, machine *state.RemovedMachine) {
	m := a.examineMachine(machine)
	routine := sync.OnceValue(a.indexRoutineKeys)
	var all []exposure
	for _, s := range m.listSightings() {
		if s.Credential == remaining.Connection && routine()[m.findSSHKey(s.Key)] {
			continue // a routine renewal leaves the connections of the old key open on purpose
		}

		all = append(all, m.restoreExposures(s)...)
		if s.Reason == remaining.OtherSource {
			all = append(all, a.describeSourceOnMachine(machine, s.Cause)...)
		}
	}

	onMember := entries{}
	for _, f := range all {
		onMember.add(f)
	}
	for _, f := range all {
		wasDismissed := a.dismissed[f.cause] || (f.severity.IsDismissible() && a.dismissed[computeID(onMember[f.entryKey])])
		isOwnKey := f.holder == remaining.Holder{Kind: remaining.Node, Name: string(machine.Name)}
		if wasDismissed || isOwnKey {
			continue
		}

		f.entryKey = entryKey{holder: f.holder, reason: remaining.RemovedMachine, class: f.class}
		f.detail = "at its last report, " + f.detail
		f.until = f.expiry
		f = a.placeOnMachine(machine, f)
		if a.findSuccessor(machine.Node, machine.Name) == nil {
			advice := adviseOnNode(machine.Name, "close this access by hand, because noded leave keeps it")
			f.remedies = slices.Insert(f.remedies, len(f.remedies)-1, advice) // keep the dismissal as the last step
		}
		out.add(f)
	}
}

// describeSourceOnMachine handles a removed machine whose sshd had an additional source of keys, such
// as an AuthorizedKeysCommand. It returns an exposure for each revoked personal SSH key that this
// source may contain.
func (a *assessment) describeSourceOnMachine(machine *state.RemovedMachine, cause string) (list []exposure) {
	for _, k := range a.selectKeysOf(machine.Node, a.keys) {
		wasGiven := !k.Version.Newer(machine.Version) || slices.Contains(machine.Keys, k.Fingerprint)
		if isPersonalSSHKey(k) && wasGiven {
			f := describeKey(k, remaining.OtherSource, remaining.SSHKey)
			f.severity = remaining.Waiting
			f.cause = cause
			f.detail = "sshd had another source of keys, whose keys Rolekey cannot see"
			list = append(list, f)
		}
	}
	return list
}

// noteMachineGaps records in all the removed machines that could not be checked for the personal SSH
// keys among keys. It skips a machine that has no entry in the list of remaining access, because that
// machine has been dismissed or its keys have expired.
func (a *assessment) noteMachineGaps(all gaps, keys []*state.RevokedKey) {
	isOfPerson := map[string]bool{}
	for _, k := range keys {
		isOfPerson[k.Fingerprint] = isPersonalSSHKey(k)
	}
	isUnchecked := func(e remaining.Entry) bool {
		return e.Holder.Kind == remaining.Person && slices.ContainsFunc(e.Keys, func(key string) bool { return isOfPerson[key] })
	}
	isUnknown := func(s remaining.Sighting) bool { return s.Reason == remaining.Unknown }

	for i := range a.Revocations.Machines {
		machine := &a.Revocations.Machines[i]
		list := a.listEntriesOn(machine)
		if len(list) == 0 || len(keys) == 0 {
			continue
		}
		if slices.ContainsFunc(list, isUnchecked) || slices.ContainsFunc(a.examineMachine(machine).listSightings(), isUnknown) {
			all.notePlace(gapRemoved, gapPlace{node: machine.Name})
		}
	}
}

// noteUnsearchedMachines records in all that removed machines cannot be searched for the SSH keys of
// other machines that have lost their role. If holder is not empty, only the keys of the machine with
// that name are considered. Like noteMachineGaps, it skips a removed machine that has no entry in the
// list of remaining access.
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
	return own.list(a.dismissed)
}
