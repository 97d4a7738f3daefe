package statuspage

import (
	"cmp"
	"encoding/json"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/internal/safetext"
	"rolekey/masterd/state"
)

// auditLine holds the fields of an audit log line that the status page uses.
type auditLine struct {
	Event
	Act       audit.Act         `json:"act"`
	Code      string            `json:"code"`
	RequestID string            `json:"request_id"`
	Remote    string            `json:"remote"`
	Before    map[string]string `json:"before"`
	After     map[string]string `json:"after"`
}

// listEvents converts lines of this node's audit log to events for the status page, newest first. It
// leaves out routine work. The parameter self is this node's name.
func listEvents(lines []json.RawMessage, s *state.State, self cluster.Name) []Event {
	out := []Event{}
	for _, line := range decodeLines(lines) {
		if len(out) == mostEvents {
			break
		}

		line.Change = line.describeChange()
		e := line.Event
		e.Text = line.composeSentence(s, self)
		if e.Text == "" {
			continue
		}

		e.Act = string(line.Act)
		for _, text := range []*string{&e.Act, &e.Outcome, &e.Actor, &e.Person, &e.Op, &e.Target, &e.Change, &e.Text} {
			*text = safetext.Line(*text)
		}

		if len(out) == 0 || out[len(out)-1].Text != e.Text {
			out = append(out, e)
		}
	}
	return out
}

// decodeLines returns the readable lines, newest first. It sorts them, because a candidate that catches up
// logs old changes after newer lines.
func decodeLines(lines []json.RawMessage) (list []auditLine) {
	for _, text := range slices.Backward(lines) {
		var line auditLine
		if json.Unmarshal(text, &line) == nil {
			list = append(list, line)
		}
	}

	// A change has its time only in whole milliseconds.
	slices.SortStableFunc(list, func(a, b auditLine) int { return cmp.Compare(b.Time.UnixMilli(), a.Time.UnixMilli()) })
	return list
}

// describeChange returns "added", "changed" or "removed" if the line is about a person or a user of the
// remote API, and "" otherwise.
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
