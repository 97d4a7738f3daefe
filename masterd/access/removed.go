package access

import (
	"slices"
	"time"

	"rolekey/internal/report/remaining"
	"rolekey/internal/safetext"
	"rolekey/masterd/state"
)

// addRemovedMachine adds entries to out for the keys that m, a machine that was removed from the
// cluster, may still accept.
func (a *assessment) addRemovedMachine(out entries, m *state.RemovedMachine) {
	if a.dismissed[remaining.IdentifyMachine(m.Node)] {
		return
	}
	a.addReportedAccessOnMachine(out, m)

	acceptsPeople := len(m.People) > 0 && !a.hasPassedOn(m.Node, m.Expiry.People)
	if acceptsPeople {
		out.add(a.placeOnMachine(m, describeMachine(m)))
	}

	for _, fingerprint := range m.Keys {
		k := a.byFingerprint[fingerprint]
		isForeignSSHKey := k != nil && k.Credential == remaining.SSHKey && !findHolder(k).HasID(m.Node)
		if isForeignSSHKey {
			a.addKeyOnMachine(out, m, k)
		}
		if k := a.findPartialOn(m.Node, fingerprint); k != nil {
			// The key was revoked on some nodes only. The state may later merge several such records,
			// which can change k.Version. The ID of the list entry depends on the version, and must
			// stay the same. So use the version of the machine's removal instead.
			a.addKeyOnMachine(out, m, &state.RevokedKey{
				Holder:      k.Holder,
				Credential:  k.Credential,
				Fingerprint: fingerprint,
				Version:     m.Version,
				Time:        k.Time,
			})
		}
	}
}

// findHolder returns the machine that held the key k as a master candidate. If k is a person's key, the
// result matches no machine.
func findHolder(k *state.RevokedKey) state.Installation {
	return state.Installation{Node: k.Node, Incarnation: k.Incarnation}
}

// describeMachine returns a record of the remaining access on the removed machine m. Such a machine
// still accepts the SSH keys in the last map that it received.
func describeMachine(m *state.RemovedMachine) accessPath {
	return accessPath{
		entryKey: entryKey{
			holder: remaining.Holder{Kind: remaining.Node, Name: string(m.Name)},
			reason: remaining.RemovedMachine,
			class:  remaining.SSHKey,
		},
		credential: remaining.SSHKey,
		keys:       m.Keys,
		people:     m.People,
		revocation: revocation{version: m.Version},
		until:      m.Expiry.People,
		detail: "the machine was removed from the cluster, and still accepts the SSH keys of its last map, " +
			"among them those of " + safetext.JoinItems(m.People, maxNames, ", "),
	}
}

// addKeyOnMachine records that the removed machine m still accepts the revoked key k. The machine
// receives no revocations, so the key works there until it expires.
//
// After the expiry, normally nothing is recorded. The exception is a person's key that was revoked
// before it expired: that person's connections may still be open.
func (a *assessment) addKeyOnMachine(out entries, m *state.RemovedMachine, k *state.RevokedKey) {
	f := describeKey(k, remaining.RemovedMachine, remaining.SSHKey)
	f.until = m.FindExpiry(k)
	f.detail = "the machine was removed from the cluster, so it hears of no revocation"

	if a.hasPassedOn(m.Node, f.until) {
		mayHaveConnections := k.Holder.Kind == remaining.Person && !findRevocationTime(k).After(m.Expiry.People)
		if !mayHaveConnections {
			return
		}

		f.credential = remaining.Connection
		f.until = time.Time{}
		f.detail += ". The key has expired there, but its connections may be open"
	} else {
		f.detail += "; " + onlyOwnLinesExpire
	}

	out.add(a.placeOnMachine(m, f))
}

// findRevocationTime returns when the revocation of k took effect: the time of the map that recorded
// it, or the key's --until if that is later.
func findRevocationTime(k *state.RevokedKey) time.Time {
	return slices.MaxFunc([]time.Time{k.Time, k.ScheduledExpiry}, time.Time.Compare)
}

// placeOnMachine returns f with the fields filled in that depend on the removed machine m: the node,
// severity, remedies and cause, and the expiry adjusted for m's clock.
func (a *assessment) placeOnMachine(m *state.RemovedMachine, f accessPath) accessPath {
	f.node = m.Node
	f.name = m.Name
	f.severity = remaining.Listed
	f.remedies = a.adviseLeave(m.Node, m.Name)
	f.cause = remaining.IdentifyMachine(m.Node)

	// If a current node or another removed machine has the same name, add the address to show which
	// machine is meant.
	isNamesake := func(other state.RemovedMachine) bool { return other.Name == m.Name && other.Node != m.Node }
	isAmbiguous := a.State.NodeByName(m.Name) != nil || slices.ContainsFunc(a.Revocations.Machines, isNamesake)
	if isAmbiguous && len(m.Addresses) > 0 {
		f.detail = "former machine at " + m.Addresses[0].String() + ": " + f.detail
	}

	f.setExpiry(f.until, a.Clocks.FindMargin(m.Node))
	return f
}
