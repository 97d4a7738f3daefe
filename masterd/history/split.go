package history

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"rolekey/internal/report/audit"
	"rolekey/internal/safetext"
	"rolekey/masterd/ops"
)

const (
	// fixedRoom is the room in a line for the names of its members, and for those members whose size has a small
	// limit, such as the node's name, the times and the link.
	fixedRoom = 1024

	// maxEscape is the largest number of bytes to which JSON expands one byte of a text.
	maxEscape = len(`\u0000`)
)

// repeatedValues names the values of After that each part of a split event has, because a reader or a search
// needs them to understand the part.
var repeatedValues = []string{"administrator", "grant", "people"}

// splitEvent returns e as one or more events that the log does not have to cut. The parts have the same members,
// and share out the values:
//
//   - The old and the new value of one name stay in one part, if they fit.
//   - Otherwise, each JSON array is spread over several parts under its name. Any other value is a list with
//     commas, and is replaced by its differences.
//
// A target that is too long is cut, and is given whole in the value "target".
func splitEvent(e audit.Event) []audit.Event {
	if len(e.Target) > audit.MaxText {
		e.After = addValue(maps.Clone(e.After), "target", e.Target)
		e.Target = safetext.CutText(e.Target, audit.MaxText, "")
	}

	texts := []string{e.Actor, e.Person, e.Remote, e.RequestID, e.Reason, e.Op, e.Target}
	if fixedRoom+estimateSize(texts, e.Before, e.After) < audit.MaxLine {
		return []audit.Event{e}
	}

	p := newPacker(e, audit.MaxLine-fixedRoom-measureJSON(texts))
	names := slices.AppendSeq(slices.Collect(maps.Keys(e.Before)), maps.Keys(e.After))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if _, isRepeated := p.empty.After[name]; !isRepeated {
			p.addPair(name, e.Before, e.After)
		}
	}
	return p.parts
}

// estimateSize returns an upper limit for the encoded size of the texts and values.
func estimateSize(texts []string, before, after audit.Values) (size int) {
	for _, text := range texts {
		size += len(text)
	}
	for _, values := range []audit.Values{before, after} {
		for name, value := range values {
			size += len(name) + len(value) + 1 // the last summand pays for the quotes, the colon and the comma
		}
	}
	return size * maxEscape
}

func measureJSON[T string | []string](v T) int {
	text, _ := json.Marshal(v) // strings can always be encoded
	return len(text)
}

// measureValue returns the size of the named value in a line, or 0 if there is no such value.
func measureValue(values audit.Values, name string) int {
	value, ok := values[name]
	if !ok {
		return 0
	}
	return measureJSON(name) + measureJSON(value) + len(":,")
}

func addValue(values audit.Values, name, value string) audit.Values {
	if values == nil {
		values = audit.Values{}
	}
	values[name] = value
	return values
}

// packer fills the parts of one event with values.
type packer struct {
	empty audit.Event // a part that has only the repeated values
	room  int         // the bytes that such a part has for further values
	parts []audit.Event
	free  int // the bytes that the last part has for further values
}

// newPacker returns a packer for the values of e. room is the number of bytes that a line has for all values.
func newPacker(e audit.Event, room int) *packer {
	p := &packer{empty: e, room: room}
	p.empty.After = audit.Values{}
	for _, name := range repeatedValues {
		// A value that would take most of each part is spread like any other.
		_, hasOld := e.Before[name]
		if size := measureValue(e.After, name); size > 0 && size <= p.room/2 && !hasOld {
			p.empty.After[name] = e.After[name]
			p.room -= size
		}
	}

	p.beginPart()
	return p
}

func (p *packer) beginPart() {
	part := p.empty
	part.Before, part.After = audit.Values{}, maps.Clone(p.empty.After)
	p.parts = append(p.parts, part)
	p.free = p.room
}

// reserveRoom returns a part that has room for size more bytes, and counts these bytes as used.
func (p *packer) reserveRoom(size int) *audit.Event {
	if size > p.free && p.free < p.room {
		p.beginPart()
	}
	p.free -= size
	return &p.parts[len(p.parts)-1]
}

// addPair adds the old and the new value with the given name. One of them may be absent.
func (p *packer) addPair(name string, before, after audit.Values) {
	was, hasOld := before[name]
	is, hasNew := after[name]
	if size := measureValue(before, name) + measureValue(after, name); size <= p.room {
		part := p.reserveRoom(size)
		if hasOld {
			part.Before[name] = was
		}
		if hasNew {
			part.After[name] = is
		}
		return
	}

	oldItems, wasArray := parseList(was)
	newItems, isArray := parseList(is)
	if wasArray && isArray {
		p.addItems(name, oldItems, func(e *audit.Event) audit.Values { return e.Before })
		p.addItems(name, newItems, func(e *audit.Event) audit.Values { return e.After })
		return
	}

	diff := audit.Event{Before: audit.Values{}, After: audit.Values{}}
	ops.DiffList(&diff, name, oldItems, newItems)
	for _, name := range []string{name, name + "_removed", name + "_added"} {
		p.addPair(name, diff.Before, diff.After)
	}
}

// parseList returns the items of a value. isArray is true if the value is empty or a JSON array. Any other value
// is split at its commas.
func parseList(value string) (items []string, isArray bool) {
	if value == "" || json.Unmarshal([]byte(value), &items) == nil {
		return items, true
	}
	return strings.Split(value, ","), false
}

// addItems spreads the items over as many parts as they need. side selects the values of a part that get them.
func (p *packer) addItems(name string, items []string, side func(*audit.Event) audit.Values) {
	for len(items) > 0 {
		size := measureValue(audit.Values{name: "[]"}, name) + measureItem(items[0])
		part := p.reserveRoom(size)

		n := 1
		for ; n < len(items) && measureItem(items[n]) <= p.free; n++ {
			p.free -= measureItem(items[n])
		}
		side(part)[name] = ops.FormatList(items[:n])

		items = items[n:]
		if len(items) > 0 {
			p.beginPart()
		}
	}
}

// measureItem returns an upper limit for the bytes that an item adds to a list in a line.
func measureItem(item string) int { return measureJSON(ops.FormatList([]string{item})) }
