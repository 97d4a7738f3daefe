package ui

import (
	"cmp"
	"encoding/json"
	"slices"

	"rolekey/internal/safetext"
	"rolekey/masterd/state"
)

// auditLine is what the page reads of a line of the audit log.
type auditLine struct {
	Event
	Before map[string]string `json:"before"`
	After  map[string]string `json:"after"`
}

// events reads lines of the audit log, and returns the newest first.
func events(lines []json.RawMessage) []Event {
	out := []Event{}
	for _, text := range slices.Backward(lines) {
		var line auditLine
		if len(out) == mostEvents || json.Unmarshal(text, &line) != nil {
			continue
		}
		e := line.Event
		e.Change = line.describeChange()
		for _, text := range []*string{&e.Act, &e.Outcome, &e.Actor, &e.Person, &e.Op, &e.Target, &e.Change} {
			*text = safetext.Line(*text)
		}
		out = append(out, e)
	}
	return out
}

// describeChange says whether a person or a user was added, changed or removed.
func (l *auditLine) describeChange() string {
	switch {
	case l.Op == state.KindAdmin:
		return cmp.Or(l.After["administrator"], "changed")
	case l.Op != state.KindRAPIUser && l.Op != state.KindRAPIAdmin:
		return ""
	case len(l.After) == 0:
		return "removed"
	case len(l.Before) == 0:
		return "added"
	}
	return "changed"
}
