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

// examineMachine finds the sightings of a removed machine: in its last report if this master has it,
// and otherwise in the state. Its exposures are of no use, because their remedies are for a member.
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

	// The machine reports nothing more, so the keys that may lose their access later count, too.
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

// addSightingsOnMachine lists the access on a removed machine that does not expire with Rolekey's lines.
// It joins the holder's entry for that machine, which thereby loses its date.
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
			f.remedies = slices.Insert(f.remedies, len(f.remedies)-1, advice) // before the dismissal
		}
		out.add(f)
	}
}

// describeSourceOnMachine returns an exposure for each revoked key of a person that a removed machine's
// other source of keys may have.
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

// noteMachineGaps notes the removed machines that nobody has checked for one of these keys of people.
// A machine without an entry is left out, because root has dismissed it or its keys have expired.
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

// noteUnsearchedMachines notes the removed machines on which nobody can look for the keys that other
// machines have lost. If holder is not empty, only the keys of the machine with that name count. As in
// noteMachineGaps, a removed machine without an entry is left out.
func (a *assessment) noteUnsearchedMachines(all gaps, holder cluster.Name) {
	keys := slices.Concat(slices.Collect(maps.Values(a.getRootKeySearch().lost))...)
	for i := range a.Revocations.Machines {
		machine := &a.Revocations.Machines[i]
		isSought := func(k lostKey) bool { return k.name != machine.Name && (holder == "" || k.name == holder) }
		if slices.ContainsFunc(keys, isSought) && len(a.listEntriesOn(machine)) > 0 {
			all.notePlace(gapRemoved, gapPlace{node: machine.Name})
		}
	}
}

// listEntriesOn returns the entries of a removed machine that root has not dismissed.
func (a *assessment) listEntriesOn(machine *state.RemovedMachine) remaining.List {
	own := entries{}
	a.addRemovedMachine(own, machine)
	return own.list(a.dismissed)
}
