package auditsearch

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"
	"time"

	"rolekey/internal/report/audit"
)

// event is an encoded event with its place in the order of a result.
type event struct {
	isRefusal bool
	time      time.Time
	index     uint64 // the raft index of a change
	source    string // the node or daemon; orders events with the same time
	number    int64  // orders the events of one source or change that have the same time

	text json.RawMessage
	node string

	// copyOf is the text without the node's name, for an event that every candidate logs.
	copyOf string
}

func compareEvents(a, b *event) int {
	return cmp.Or(a.time.Compare(b.time), cmp.Compare(a.index, b.index), cmp.Compare(a.source, b.source), cmp.Compare(a.number, b.number))
}

// compareImportance sorts the events that a limit drops first before the others.
func compareImportance(a, b *event) int {
	switch {
	case a.isRefusal == b.isRefusal:
		return compareEvents(a, b)
	case a.isRefusal:
		return -1
	}
	return 1
}

// newest keeps the events that fit a limit and MaxBytes. It drops refused calls first, and otherwise the oldest
// events. Of the copies of an event that differ only in their node, it keeps one. Which events it keeps does not
// depend on the order in which they are added.
type newest struct {
	limit     int
	preferred string // the node whose copies are kept; otherwise the first by name

	events  []*event
	copies  map[string]*event // the events that have copyOf
	size    int               // the total size of events
	dropped *event            // the most important event that did not fit; nil if all events fit
}

// hasDropped reports whether e is no more important than an event that did not fit.
func (n *newest) hasDropped(e *event) bool {
	return n.dropped != nil && compareImportance(e, n.dropped) <= 0
}

// add encodes l and adds it. Encoding the decoded line removes repeated and unknown fields, with which a line
// could look different to another JSON parser. add returns false if l is too long to be an event.
func (n *newest) add(l *audit.Line, source string, number int64) bool {
	e := &event{isRefusal: l.Act == audit.RPCRefused, time: l.Time, index: l.Index, source: source, number: number, node: l.Node}
	if e.index != 0 {
		e.source = ""
	}
	if n.hasDropped(e) {
		return true
	}

	const nameRoom = 512 // the names of the node and the daemon may have been replaced by longer ones
	var err error
	l.Follows = nil
	if e.text, err = json.Marshal(l); err != nil || len(e.text) > audit.MaxLine+nameRoom {
		return false
	}
	if e.index != 0 && n.mergeCopy(e) {
		return true
	}

	n.events = append(n.events, e)
	n.size += len(e.text)
	if len(n.events) > n.limit+n.limit/8 || n.size > MaxBytes+MaxBytes/8 { // the margin makes sorting rare
		n.trim()
	}
	return true
}

// mergeCopy reports whether a copy of e was added earlier. That copy then gets e's node, if that node is preferred.
func (n *newest) mergeCopy(e *event) bool {
	start, rest, _ := bytes.Cut(e.text, []byte(`,"node":"`))
	_, rest, _ = bytes.Cut(rest, []byte(`,"daemon":"`))
	e.copyOf = string(start) + string(rest)

	kept := n.copies[e.copyOf]
	if kept == nil {
		if n.copies == nil {
			n.copies = map[string]*event{}
		}
		n.copies[e.copyOf] = e
		return false
	}

	if kept.node != n.preferred && (e.node == n.preferred || e.node < kept.node) {
		n.size += len(e.text) - len(kept.text)
		kept.text, kept.node = e.text, e.node
		kept.number = e.number
	}
	return true
}

// trim drops the least important events until the rest fit.
func (n *newest) trim() {
	slices.SortFunc(n.events, func(a, b *event) int { return cmp.Or(compareImportance(a, b), cmp.Compare(a.node, b.node)) })

	excess := 0
	for ; len(n.events)-excess > n.limit || n.size > MaxBytes; excess++ {
		n.dropped = n.events[excess]
		n.size -= len(n.dropped.text)
		delete(n.copies, n.dropped.copyOf)
	}
	n.events = slices.Delete(n.events, 0, excess)
}

// list returns the events with the oldest first.
func (n *newest) list() []json.RawMessage {
	n.trim()
	slices.SortStableFunc(n.events, compareEvents)

	events := make([]json.RawMessage, len(n.events))
	for i, e := range n.events {
		events[i] = e.text
	}
	return events
}
