package access

import (
	"slices"
	"time"

	"rolekey/internal/remaining"
	"rolekey/internal/safetext"
	"rolekey/masterd/state"
)

// addRemovedMachine lists the keys that a removed machine still accepts.
func (a *assessment) addRemovedMachine(out entries, m *state.RemovedMachine) {
	if a.dismissed[remaining.IdentifyMachine(m.Node)] {
		return
	}
	a.addSightingsOnMachine(out, m)

	acceptsPeople := len(m.People) > 0 && !a.hasPassedOn(m.Node, m.Expiry.People)
	if acceptsPeople {
		out.add(a.placeOnMachine(m, describeMachine(m)))
	}

	for _, fingerprint := range m.Keys {
		k := a.byFingerprint[fingerprint]
		isForeignSSHKey := k != nil && k.Credential == remaining.SSHKey && !wasHeldBy(k, m)
		if isForeignSSHKey {
			a.addKeyOnMachine(out, m, k)
		}
		if k := a.findPartialOn(m.Node, fingerprint); k != nil {
			// The state may merge partial records. With the machine's version, the entry keeps its ID.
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

// wasHeldBy reports whether a key is one that a removed or replaced machine had as a candidate.
func wasHeldBy(k *state.RevokedKey, m *state.RemovedMachine) bool {
	return k.Node == m.Node || (k.Incarnation > 0 && remaining.DeriveMachineID(k.Node, k.Incarnation) == m.Node)
}

// describeMachine returns the exposure about the machine as a whole.
func describeMachine(m *state.RemovedMachine) exposure {
	return exposure{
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

// addKeyOnMachine lists a key that was revoked before it expired on a removed machine. The
// connections of a person remain after that.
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

// findRevocationTime returns when a key was revoked: by its map, or later by its --until.
func findRevocationTime(k *state.RevokedKey) time.Time {
	return slices.MaxFunc([]time.Time{k.Time, k.Ends}, time.Time.Compare)
}

// placeOnMachine completes an exposure with the removed machine, its remedies and its clock's margin.
func (a *assessment) placeOnMachine(m *state.RemovedMachine, f exposure) exposure {
	f.node = m.Node
	f.name = m.Name
	f.severity = remaining.Listed
	f.remedies = a.adviseLeave(m.Node, m.Name)
	f.cause = remaining.IdentifyMachine(m.Node)

	// If a member has the same name, only the address says which machine is meant.
	if a.State.NodeByName(m.Name) != nil && len(m.Addresses) > 0 {
		f.detail = "former machine at " + m.Addresses[0].String() + ": " + f.detail
	}

	f.setEnd(f.until, a.Clocks.FindMargin(m.Node))
	return f
}
