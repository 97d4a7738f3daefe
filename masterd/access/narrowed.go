package access

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"rolekey/masterd/state"
	"rolekey/rpc"
)

// narrowedKey is a person's SSH key that is still valid but has been restricted: earlier maps accepted
// it from more addresses, with laxer options, or for longer. The key is treated as revoked for the
// logins that the restriction excludes.
type narrowedKey struct {
	key    *state.RevokedKey // the restriction as a revocation record, for use with CompletedRevocations.Covers
	record *state.NarrowedPerson
	from   []netip.Prefix // the current --from; empty means anywhere
	// losesAddresses is true if the allowed source addresses (--from) were narrowed. Only this kind of
	// restriction closes existing connections right away.
	losesAddresses bool
}

// addNarrowedKeys fills a.narrowedKeys with the current SSH keys that have been restricted, according
// to the records in a.Revocations.Narrowed.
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

// excludes reports whether the key's earlier --from allowed logins from the given address and its
// current --from does not.
func (l *narrowedKey) excludes(from netip.Addr) bool {
	from = from.Unmap().WithZone("")
	allows := func(places []netip.Prefix) bool {
		return len(places) == 0 || slices.ContainsFunc(places, func(p netip.Prefix) bool { return p.Contains(from) })
	}
	return allows(l.record.Was) && !allows(l.from)
}

// checkNarrowedKeys records the restricted keys that the node may still accept without their new
// restriction. It also collects in m.narrowed the keys with a narrower --from, for which the node's
// connections must be checked.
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
			m.addUnconfirmed(l.key, m.awaitsConfirmation(m.node, l.key))
			f := &m.accessPaths[len(m.accessPaths)-1]
			f.detail = l.describeExcess() + "; " + f.detail
			continue
		}

		lacksReport := l.losesAddresses && !m.reported.Covers(l.key)
		if lacksReport {
			m.addUnreported(l.key, "the node enforces the narrower --from, but has not reported its connections: "+
				m.explainMissingReport())
		}
	}
}

// listNarrowedKeys returns the keys whose --from was narrowed, if the node is not yet recorded as
// having completed that change.
func (m *member) listNarrowedKeys() (keys []*state.RevokedKey) {
	for _, l := range m.narrowed {
		keys = append(keys, l.key)
	}
	return keys
}

// listExcludedKeys returns the keys in m.narrowed whose earlier --from allowed the source address of
// connection c, and whose current --from does not.
func (m *member) listExcludedKeys(c rpc.SSHConnection) (keys []*state.RevokedKey) {
	for _, l := range m.narrowed {
		if l.excludes(c.From.Addr()) {
			keys = append(keys, l.key)
		}
	}
	return keys
}

// describeExcess returns a phrase that describes the logins which a node may still allow if it has not
// applied the key's restriction.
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
