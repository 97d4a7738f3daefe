package state

import (
	"fmt"
	"maps"
	"slices"

	"rolekey/candmap"
	"rolekey/internal/settings"
)

// safeguard is the value of a setting that concerns security.
type safeguard struct {
	text   string // as gnt-cluster modify takes it
	laxity int64  // a higher one allows more
}

// safeguards holds the known settings, by their options in gnt-cluster modify.
type safeguards map[string]safeguard

// add records the value of a setting, if that concerns security.
func (g safeguards) add(s *settings.Setting, v settings.Value) {
	if s.IsSafeguard() {
		g[s.Flag] = safeguard{s.Format(v), s.RateLaxity(v)}
	}
}

// addMembers records the settings that a struct has.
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

// listSwitchItems returns the settings that only a hash proves.
func (p Params) listSwitchItems() (items []accessItem) {
	for _, s := range settings.ListIn(settings.InMarks) {
		items = append(items, describeSwitch(s, settings.ReadOrDefault(s, &p)))
	}
	return items
}

// strictValue returns the value of a switch that allows less.
func strictValue(s *settings.Setting) settings.Value { return settings.FromBool(s.Lax == settings.No) }

// readSafeguards returns the settings that a map and the settings of its roster prove. set may
// be nil.
func readSafeguards(m *candmap.Map, set *candmap.Settings) safeguards {
	out := safeguards{}
	out.add(settings.MinRSABits, settings.MinRSABits.Default) // unless the map has it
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

// readSafeguards returns the settings of the state.
func (s *State) readSafeguards() safeguards {
	out := safeguards{}
	for _, setting := range settings.ListIn(settings.InParams) {
		out.add(setting, settings.ReadOrDefault(setting, &s.Params))
	}
	out.add(settings.Autolock, settings.FromBool(s.Lock.On))
	return out
}

// adoptSwitches takes the values of the newest roster's switches, if they allow less.
func (d *draft) adoptSwitches(known hashSet) {
	for _, s := range settings.ListIn(settings.InMarks) {
		if v := strictValue(s); known.has(describeSwitch(s, v)) {
			settings.Write(s, &d.Params, v)
		}
	}
}

// ListWeakened returns one line for each setting that allows more in next, the result of a
// recovery from s, than in s or in the newest map. It also names those that may do so, because s
// is older than that map, and the roster does not prove them. roster is nil if s has that map.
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
