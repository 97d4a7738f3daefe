package state

import (
	"fmt"
	"maps"
	"slices"

	"rolekey/candmap"
	"rolekey/cluster/settings"
)

// safeguard is the value of a setting that concerns security.
type safeguard struct {
	text   string // the value in the syntax of "gnt-cluster modify"
	laxity int64  // how permissive the value is; higher allows more
}

// safeguards holds the values of security settings, keyed by the name of their option in "gnt-cluster
// modify". Settings whose value is unknown are absent.
type safeguards map[string]safeguard

// add records v as the value of s, if s is a setting that concerns security.
func (g safeguards) add(s *settings.Setting, v settings.Value) {
	if s.IsSafeguard() {
		g[s.Flag] = safeguard{s.Format(v), s.RateLaxity(v)}
	}
}

// addMembers adds to g the security settings for which the struct doc has a value.
func addMembers[T any](g safeguards, doc *T) {
	for _, s := range settings.List() {
		if v, ok := settings.Read(s, doc); ok {
			g.add(s, v)
		}
	}
}

func describeSwitch(s *settings.Setting, v settings.Value) accessItem {
	return accessItem{Setting: s.Flag + "=" + v.Word}
}

// listSwitchItems returns an item to hash for each on/off setting that the roster publishes only as a
// hash.
func (p Params) listSwitchItems() (items []accessItem) {
	for _, s := range settings.ListIn(settings.InMarks) {
		items = append(items, describeSwitch(s, settings.ReadOrDefault(s, &p)))
	}
	return items
}

// strictValue returns the more restrictive of the two values of the on/off setting s.
func strictValue(s *settings.Setting) settings.Value { return settings.FromBool(s.Lax == settings.No) }

// readSafeguards returns the values of the security settings that can be read from the map m and from
// set, the settings in its roster. set may be nil.
func readSafeguards(m *candmap.Map, set *candmap.Settings) safeguards {
	out := safeguards{}
	out.add(settings.MinRSABits, settings.MinRSABits.Default) // overwritten below if the map has a value
	addMembers(out, m)
	if set != nil {
		out.addRoster(set)
	}
	return out
}

func (g safeguards) addRoster(set *candmap.Settings) {
	g.add(settings.Autolock, settings.FromBool(set.Lock != nil && set.Lock.On))
	if set.SSH != nil {
		addMembers(g, set.SSH)
	}
	known := readHashes(set)
	for _, s := range settings.ListIn(settings.InMarks) {
		for _, v := range []settings.Value{settings.FromWord(s.Lax), strictValue(s)} {
			if known.has(describeSwitch(s, v)) {
				g.add(s, v)
			}
		}
	}
}

// readSafeguards returns the current values of the settings that concern security.
func (s *State) readSafeguards() safeguards {
	out := safeguards{}
	for _, setting := range settings.ListIn(settings.InParams) {
		out.add(setting, settings.ReadOrDefault(setting, &s.Params))
	}
	out.add(settings.Autolock, settings.FromBool(s.Lock.On))
	return out
}

// adoptSwitches updates the on/off security settings when the cluster is recovered from an outdated
// state. The parameter known holds the hashes from the newest roster. If a hash shows that a
// setting had its stricter value, the setting gets that value. No setting is ever relaxed.
func (d *draft) adoptSwitches(known hashSet) {
	for _, s := range settings.ListIn(settings.InMarks) {
		if v := strictValue(s); known.has(describeSwitch(s, v)) {
			settings.Write(s, &d.Params, v)
		}
	}
}

// ListWeakened returns a message for each security setting that a recovery from s has relaxed. The
// parameters next, newest and roster are the recovered state, the newest map and that map's roster.
// The roster is nil if s contains the newest map.
//
// A setting is relaxed if its recovered value is more permissive than its value in s or in the newest
// map. If s is older than that map, the roster may not show a setting's latest value. Such settings are
// reported as possibly relaxed.
func (s *State) ListWeakened(next *State, newest *candmap.Map, roster *candmap.Roster) (lines []string) {
	own, now := s.readSafeguards(), next.readSafeguards()
	proven := own
	if e, ok := s.Entry(newest.At()); roster != nil && (!ok || !namesRoster(e, roster)) {
		proven = readSafeguards(newest, roster.Settings())
	}

	for _, option := range slices.Sorted(maps.Keys(now)) {
		is, was := now[option], own[option]
		last, known := proven[option]
		switch {
		case known && is.laxity > last.laxity:
			lines = append(lines, fmt.Sprintf("--%s=%s; map %s had %s", option, is.text, newest.At(), last.text))
		case is.laxity > was.laxity:
			lines = append(lines, fmt.Sprintf("--%s=%s, as in map %s; the older state had %s", option, is.text, newest.At(), was.text))
		case !known && is.laxity > 0:
			lines = append(lines, fmt.Sprintf("--%s=%s, as in the older state; map %s does not say whether that was changed", option, is.text, newest.At()))
		}
	}
	return lines
}

func namesRoster(e ChainEntry, roster *candmap.Roster) bool {
	m, err := candmap.DecodeMap(e.Payload)
	return err == nil && m.Roster == roster.Hash()
}

// ListSafeguards returns the settings that concern security, as options of gnt-cluster modify.
func (s *State) ListSafeguards() (options []string) {
	for option, g := range s.readSafeguards() {
		options = append(options, "--"+option+"="+g.text)
	}
	slices.Sort(options)
	return options
}
