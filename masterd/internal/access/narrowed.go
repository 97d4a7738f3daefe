package access

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"rolekey/masterd/state"
	"rolekey/rpc"
)

// narrowedKey is a key that is still valid, but that earlier maps accepted from more addresses, with
// laxer options or for longer. It counts as revoked for the logins that it has lost.
type narrowedKey struct {
	key            *state.RevokedKey // the change as a revocation, so that a clearance can cover it
	record         *state.NarrowedPerson
	from           []netip.Prefix // the present --from; empty means anywhere
	losesAddresses bool           // --from is narrower; other limits end no connection when they are set
}

// addNarrowedKeys adds each key to which the record of a narrowed person applies.
func (a *assessment) addNarrowedKeys() {
	if len(a.Revocations.Narrowed) == 0 {
		return
	}
	records := map[string]*state.NarrowedPerson{}
	for i, p := range a.Revocations.Narrowed {
		records[p.Name] = &a.Revocations.Narrowed[i]
		a.versions = append(a.versions, p.Version)
	}
	for _, p := range a.State.HeadMap().ListAllPeople() {
		record := records[p.Name]
		if record == nil {
			continue
		}
		for _, k := range p.SSH {
			key := record.DescribeAsKey()
			key.Fingerprint = k.Fingerprint()
			if record.LimitsKey(key.Fingerprint) {
				a.narrowedKeys = append(a.narrowedKeys, &narrowedKey{key, record, p.From, record.LosesPlaces(p.From)})
			}
		}
	}
}

// excludes reports whether the key may have logged in from an address, and must not any more.
func (l *narrowedKey) excludes(from netip.Addr) bool {
	from = from.Unmap().WithZone("")
	allows := func(places []netip.Prefix) bool {
		return len(places) == 0 || slices.ContainsFunc(places, func(p netip.Prefix) bool { return p.Contains(from) })
	}
	return allows(l.record.Was) && !allows(l.from)
}

// checkNarrowedKeys lists the keys that the node may accept without a limit that a map has added. It
// notes the limits for which the node's connections matter.
func (m *member) checkNarrowedKeys() {
	for _, l := range m.narrowedKeys {
		isPending := !m.cleared.Covers(l.key) && m.hadKey(m.node.UUID, l.key)
		if !isPending {
			continue
		}
		if l.losesAddresses {
			m.narrowed = append(m.narrowed, l)
		}
		if !m.hasEnforced(l.key) {
			m.addUnconfirmed(l.key)
			f := &m.exposures[len(m.exposures)-1]
			f.detail = l.describeExcess() + "; " + f.detail
			continue
		}
		lacksReport := l.losesAddresses && !m.reported.Covers(l.key)
		if lacksReport {
			m.addUnknown(l.key, "the node enforces the narrower --from, but has not reported its connections: "+
				m.explainMissingReport())
		}
	}
}

// listNarrowedKeys returns the keys with a narrower --from that the node has not completed.
func (m *member) listNarrowedKeys() (keys []*state.RevokedKey) {
	for _, l := range m.narrowed {
		keys = append(keys, l.key)
	}
	return keys
}

// listExcludedKeys returns the narrowed keys that have lost the address of a connection.
func (m *member) listExcludedKeys(c rpc.SSHConnection) (keys []*state.RevokedKey) {
	for _, l := range m.narrowed {
		if l.excludes(c.From.Addr()) {
			keys = append(keys, l.key)
		}
	}
	return keys
}

// describeExcess says which logins a node may still allow.
func (l *narrowedKey) describeExcess() string {
	var logins []string
	if len(l.record.Options) > 0 {
		logins = append(logins, "without the touch or verification that the key's options demand")
	}
	if l.losesAddresses {
		logins = append(logins, "from places that --from does not allow any more")
	}
	return cmp.Or(strings.Join(logins, ", or "), "beyond the person's --until")
}
