package auditsearch

import (
	"cmp"
	"encoding/json"
	"slices"
	"time"

	"rolekey/internal/report/audit"
)

// event is an encoded event with its place in the order of a result.
type event struct {
	time   time.Time
	source string // the node or daemon; orders events with the same time
	number int64  // orders the events of one source that have the same time
	text   json.RawMessage
}

func compareEvents(a, b event) int {
	return cmp.Or(a.time.Compare(b.time), cmp.Compare(a.source, b.source), cmp.Compare(a.number, b.number))
}

// newest keeps the newest events that fit a limit and MaxBytes. Which events it keeps does not depend on the
// order in which they are added.
type newest struct {
	limit   int
	events  []event
	size    int   // the total size of events
	dropped event // the newest event that did not fit; its time is zero if all events fit
}

// add encodes l and adds it. Encoding the decoded line removes repeated and unknown fields, with which a line
// could look different to another JSON parser. add returns false if l is too long to be an event.
func (n *newest) add(l *audit.Line, source string, number int64) bool {
	e := event{time: l.Time, source: source, number: number}
	if compareEvents(e, n.dropped) <= 0 {
		return true
	}

	const nameRoom = 512 // the names of the node and the daemon may have been replaced by longer ones
	var err error
	if e.text, err = json.Marshal(l); err != nil || len(e.text) > audit.MaxLine+nameRoom {
		return false
	}

	n.events = append(n.events, e)
	n.size += len(e.text)
	if len(n.events) > n.limit+n.limit/8 || n.size > MaxBytes+MaxBytes/8 { // the margin makes sorting rare
		n.trim()
	}
	return true
}

// trim sorts the events, and drops the oldest until the rest fit.
func (n *newest) trim() {
	slices.SortFunc(n.events, compareEvents)

	excess := 0
	for ; len(n.events)-excess > n.limit || n.size > MaxBytes; excess++ {
		n.dropped = n.events[excess]
		n.size -= len(n.dropped.text)
	}
	n.events = slices.Delete(n.events, 0, excess)
}

// list returns the events with the oldest first. cut is true if events were dropped.
func (n *newest) list() (events []json.RawMessage, cut bool) {
	n.trim()
	events = make([]json.RawMessage, len(n.events))
	for i, e := range n.events {
		events[i] = e.text
	}
	return events, !n.dropped.time.IsZero()
}
