package access

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"rolekey/masterd/state"
	"rolekey/rpc"
)

// limit is a listed key that earlier maps allowed more. It is revoked for those other logins.
type limit struct {
	key         *state.RevokedKey
	record      *state.NarrowedPerson
	from        []netip.Prefix // the present places
	losesPlaces bool           // other limits end no connection when they are set
}

// addLimits adds one limit for each key of the records of narrowed people.
func (a *assessment) addLimits() {
	if len(a.Revocations.Narrowed) == 0 {
		return
	}
	records := map[string]*state.NarrowedPerson{}
	for i, p := range a.Revocations.Narrowed {
		records[p.Name], a.versions = &a.Revocations.Narrowed[i], append(a.versions, p.Version)
	}
	for _, p := range a.State.HeadMap().ListAllPeople() {
		record := records[p.Name]
		if record == nil {
			continue
		}
		for _, k := range p.SSH {
			key := record.DescribeAsKey()
			if key.Fingerprint = k.Fingerprint(); record.LimitsKey(key.Fingerprint) {
				a.limits = append(a.limits, &limit{key, record, p.From, record.LosesPlaces(p.From)})
			}
		}
	}
}

// excludes reports whether the key may have logged in from an address, and must not any more.
func (l *limit) excludes(from netip.Addr) bool {
	from = from.Unmap().WithZone("")
	allows := func(places []netip.Prefix) bool {
		return len(places) == 0 || slices.ContainsFunc(places, func(p netip.Prefix) bool { return p.Contains(from) })
	}
	return allows(l.record.Was) && !allows(l.from)
}

// checkLimits lists the keys that the node may accept without a limit that a map has added. It
// notes the limits for which the node's connections matter.
func (m *member) checkLimits() {
	for _, l := range m.limits {
		if m.cleared.Covers(l.key) || !m.hadKey(m.node.UUID, l.key) {
			continue
		}
		if l.losesPlaces {
			m.narrowed = append(m.narrowed, l)
		}
		switch {
		case !m.hasEnforced(l.key):
			m.addUnconfirmed(l.key)
			f := &m.exposures[len(m.exposures)-1]
			f.detail = l.describeExcess() + "; " + f.detail
		case l.losesPlaces && !m.reported.Covers(l.key):
			m.addUnknown(l.key, "the node enforces the narrower --from, but has not reported its connections: "+m.explainMissingReport())
		}
	}
}

// listNarrowedKeys returns the keys that have lost places, and whose limit the node has not completed.
func (m *member) listNarrowedKeys() (keys []*state.RevokedKey) {
	for _, l := range m.narrowed {
		keys = append(keys, l.key)
	}
	return keys
}

// listExcludedKeys returns those of them that have lost the place of a connection.
func (m *member) listExcludedKeys(c rpc.SSHConnection) (keys []*state.RevokedKey) {
	for _, l := range m.narrowed {
		if l.excludes(c.From.Addr()) {
			keys = append(keys, l.key)
		}
	}
	return keys
}

// describeExcess says which logins a node may still allow.
func (l *limit) describeExcess() string {
	var logins []string
	if len(l.record.Options) > 0 {
		logins = append(logins, "without the touch or verification that the key's options demand")
	}
	if l.losesPlaces {
		logins = append(logins, "from places that --from does not allow any more")
	}
	return cmp.Or(strings.Join(logins, ", or "), "beyond the person's --until")
}
