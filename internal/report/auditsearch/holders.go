package auditsearch

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/report/audit"
)

// MaxAccessBytes is the largest total size of the holders of one Access, as JSON.
const MaxAccessBytes = 512 << 10

// holderOrder lists the kinds of holders in the order of an Access.
var holderOrder = []HolderKind{Person, Node, UnmanagedKey}

// readHolder returns the holder that l describes. canLogIn is false if the holder was removed, or if "noded
// deny" has locked out all of the holder's keys.
func readHolder(l *audit.Line) (h Holder, canLogIn bool) {
	h = Holder{Kind: holderKinds[l.Act], Name: l.Target, Keys: []string{}, Details: maps.Clone(l.After)}
	take := func(name string) string {
		defer delete(h.Details, name)
		return h.Details[name]
	}

	// An unmanaged key has "key", and a node has "keys".
	if keys := cmp.Or(take("key"), take("keys")); keys != "" {
		h.Keys = strings.Split(keys, ",")
	}

	// A person has numbered keys. Omit the denied keys, and number the options like the remaining keys.
	denied := strings.Split(take("denied"), ",")
	for i := range len(l.After) {
		name := fmt.Sprintf("key%d", i+1)
		if key, options := take(name), take(name+"_options"); key != "" && !slices.Contains(denied, name) {
			h.Keys = append(h.Keys, key)
			if options != "" {
				h.Details[fmt.Sprintf("key%d_options", len(h.Keys))] = options
			}
		}
	}

	isRemoved := l.Op == "removed" || (l.After == nil && !l.Cut) // a line that was cut may have lost its values
	return h, !isRemoved && denied[0] != "all"
}

// identifyHolder returns a text that is the same for all lines about the holder that l describes. An unmanaged key
// keeps its identity when its line moves within its file.
func identifyHolder(l *audit.Line) string {
	if l.Act != audit.UnmanagedKey {
		return string(holderKinds[l.Act]) + " " + l.Target
	}

	values := l.After
	if l.Op == "removed" {
		values = l.Before
	}
	file := strings.TrimRight(l.Target, "0123456789")
	return Holder{Kind: UnmanagedKey, Name: file, Details: values}.encode()
}

func (h Holder) encode() string {
	text, _ := json.Marshal(h) // a Holder has only strings
	return string(text)
}

// holderSet is a map of holders that is limited to MaxAccessBytes. The zero value is an empty set.
type holderSet struct {
	byKey map[string]Holder
	size  int
}

// put adds h, unless the set has that key already. It returns false if h does not fit.
func (s *holderSet) put(key string, h Holder) bool {
	if _, ok := s.byKey[key]; ok {
		return true
	}
	size := len(h.encode())
	if s.size+size > MaxAccessBytes {
		return false
	}

	if s.byKey == nil {
		s.byKey = map[string]Holder{}
	}
	s.byKey[key] = h
	s.size += size
	return true
}

// Limits of the periods of one holder.
const (
	maxAccessPeriods = 16
	periodSize       = 128 // more than the bytes that a period adds to a holder's JSON
)

// putPeriod adds p to the periods of h, and adds h if the set lacks it. A period that overlaps the previous one, or
// for which there is no room, extends that one. putPeriod returns false if h does not fit.
func (s *holderSet) putPeriod(h Holder, p AccessPeriod) bool {
	key := h.encode()
	_, isKnown := s.byKey[key]
	if !isKnown && (s.size+len(key)+periodSize > MaxAccessBytes || !s.put(key, h)) {
		return false
	}

	h = s.byKey[key]
	last := len(h.Periods) - 1
	isApart := last >= 0 && !h.Periods[last].Until.IsZero() && p.Since.After(h.Periods[last].Until)
	if last < 0 || (isApart && len(h.Periods) < maxAccessPeriods && s.size+periodSize <= MaxAccessBytes) {
		h.Periods = append(h.Periods, p)
		s.size += periodSize
	} else {
		joined := Gap{Since: h.Periods[last].Since, Until: h.Periods[last].Until}
		joined = joined.during(cluster.PickEarlier(joined.Since, p.Since), cluster.PickLater(joined.end(), Gap{Until: p.Until}.end()))
		h.Periods[last] = AccessPeriod{joined.Since, joined.Until}
	}

	s.byKey[key] = h
	return true
}

func (s *holderSet) remove(key string) {
	if h, ok := s.byKey[key]; ok {
		s.size -= len(h.encode())
		delete(s.byKey, key)
	}
}

// list returns the holders, sorted by kind and name.
func (s *holderSet) list() []Holder {
	holders := []Holder{}
	for _, key := range slices.Sorted(maps.Keys(s.byKey)) {
		holders = append(holders, s.byKey[key])
	}
	slices.SortStableFunc(holders, func(a, b Holder) int {
		return cmp.Or(cmp.Compare(slices.Index(holderOrder, a.Kind), slices.Index(holderOrder, b.Kind)), cmp.Compare(a.Name, b.Name))
	})
	return holders
}

// CleanAccess returns a bounded and valid form of the Access that a node has sent, with that node's name.
// Holders that it drops are reported as gaps. The texts of a holder may still contain any character.
func CleanAccess(node cluster.Name, a Access) Access {
	gaps := cleanGaps(a.Gaps)
	var holders holderSet
	for _, h := range a.Holders {
		if h.Keys == nil {
			h.Keys = []string{}
		}

		if len(h.Periods) > maxAccessPeriods || slices.ContainsFunc(h.Periods, isImplausible) {
			h.Periods = nil
		}

		if key := h.encode(); !slices.Contains(holderOrder, h.Kind) || len(key) > audit.MaxLine+maxAccessPeriods*periodSize {
			gaps.add(Gap{Kind: LinesDamaged, Daemon: noded, Count: 1})
		} else if !holders.put(key, h) {
			gaps.add(Gap{Kind: TooMany, Daemon: noded})
			break
		}
	}
	return Access{Node: node, Holders: holders.list(), Gaps: gaps}
}

func isImplausible(p AccessPeriod) bool {
	return (!p.Since.IsZero() && !isPlausible(p.Since)) || (!p.Until.IsZero() && !isPlausible(p.Until))
}
