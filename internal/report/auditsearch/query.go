package auditsearch

import (
	"encoding/json"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/audit"
)

// Limits of a search. They bound the memory of a node and of the master, whatever the size of the logs.
const (
	DefaultLimit = 1000    // the number of events that a search returns unless the caller asks for another
	MaxLimit     = 10000   // the largest number of events that a caller may ask for
	MaxBytes     = 2 << 20 // the largest total size of the events of one result
)

// maxActs is the largest number of acts in a Query.
const maxActs = 100

// Query selects events. An event must match every field that is set.
type Query struct {
	Since     time.Time   `json:"since"` // the start of the period, inclusive
	Until     time.Time   `json:"until"` // the end of the period, exclusive
	Person    string      `json:"person,omitempty"`
	Acts      []audit.Act `json:"acts,omitempty"`
	RequestID string      `json:"request_id,omitempty"`
	About     string      `json:"about,omitempty"` // a node's full or short name; the node need not exist any more
	Limit     int         `json:"limit"` // if more events match, the result has the newest ones
}

// Check returns an error with the code bad_format if q is not a valid query. It accepts an act that this
// release does not know, because another release may have written it.
func (q Query) Check() error {
	refuse := func(format string, args ...any) error { return cluster.Errorf(cluster.CodeBadFormat, format, args...) }

	switch {
	case !isPlausible(q.Since) || !isPlausible(q.Until):
		return refuse("the period needs a start and an end between the years 1970 and 9999")
	case !q.Since.Before(q.Until):
		return refuse("the period is empty: its start, %s, is not before its end, %s", formatTime(q.Since), formatTime(q.Until))
	case q.Limit < 1 || q.Limit > MaxLimit:
		return refuse("limit %d: want 1 to %d", q.Limit, MaxLimit)
	case len(q.Acts) > maxActs:
		return refuse("%d kinds of events: want at most %d", len(q.Acts), maxActs)
	case q.Person != "" && !isWord(q.Person):
		return refuse("person %.80q: want a name of letters, digits and . _ @ + -", q.Person)
	case q.RequestID != "" && !isWord(q.RequestID):
		return refuse("request %.80q: want the request_id of an event", q.RequestID)
	}

	if i := slices.IndexFunc(q.Acts, func(a audit.Act) bool { return !isWord(string(a)) }); i >= 0 {
		return refuse("event %.80q: want a name such as %s", q.Acts[i], audit.SSHLogin)
	}
	return nil
}

// isWord reports whether s can be an act, a request ID or the name of a person. JSON encodes such a word without escapes.
func isWord(s string) bool {
	const letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._@+-"
	return s != "" && len(s) <= 128 && strings.Trim(s, letters) == ""
}

func isPlausible(t time.Time) bool { return t.Unix() >= 0 && t.UTC().Year() <= 9999 }

func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// Result is the answer to a Query.
type Result struct {
	// Events holds the log's own JSON objects, sorted by time, with the oldest first.
	Events []json.RawMessage `json:"events"`

	// Cut is true if older events match, too, but did not fit Query.Limit or MaxBytes.
	Cut bool `json:"cut,omitempty"`

	Gaps []Gap `json:"gaps,omitempty"`
}

// GapKind is a reason why a log does not show everything that happened in a period.
type GapKind string

// The kinds of gaps.
const (
	StartsLate   GapKind = "starts-late"    // the log's oldest line, at Gap.Time, is later than the start of the period
	LinesLost    GapKind = "lines-lost"     // the daemon could not write Gap.Count lines
	LinesLeftOut GapKind = "lines-left-out" // the rate limit kept Gap.Count refused calls out of the log
	FilesMissing GapKind = "files-missing"  // Gap.Count files are missing from the sequence of rotated files
	LinesDamaged GapKind = "lines-damaged"  // Gap.Count lines are not valid events, and were skipped
	Unreadable   GapKind = "unreadable"     // Gap.Count files of the log could not be read to their end

	// The remaining kinds occur only in an Access.
	NoList         GapKind = "no-list"         // for a part of the day, the log has no complete list of keys
	OutsideCluster GapKind = "outside-cluster" // for a part of the day, the machine was in no cluster
	OtherSources   GapKind = "other-sources"   // sshd had sources of keys that noded cannot read
	ClockSetBack   GapKind = "clock-set-back"  // the machine's clock was set back, so the dates of changes are uncertain
	TooMany        GapKind = "too-many"        // the log names more holders than an Access can have
)

// Gap describes what one log does not show. It has no free text, because it may come from a node that
// is not trusted.
type Gap struct {
	Kind   GapKind   `json:"kind"`
	Daemon string    `json:"daemon"` // the log's daemon: "noded" or "masterd"
	Time   time.Time `json:"time,omitzero"`
	Count  int64     `json:"count,omitempty"`
}

// HolderKind says who or what could log in.
type HolderKind string

// The kinds of holders.
const (
	Person       HolderKind = "person"
	Node         HolderKind = "node"
	UnmanagedKey HolderKind = "key" // a key that Rolekey did not install
)

// Holder is a person, a node or an unmanaged key that could log in as root on one node.
type Holder struct {
	Kind HolderKind `json:"kind"`
	Name string     `json:"name"` // for an unmanaged key, its file and line
	Keys []string   `json:"keys"` // SHA256 fingerprints

	// Details has the other values that the log records for the holder, such as "from", "until" or
	// "comment".
	Details audit.Values `json:"details,omitempty"`

	// Periods says when the holder could log in with these keys and details, the earliest period first. It is
	// empty if the node runs a release that does not tell.
	Periods []AccessPeriod `json:"periods,omitempty"`
}

// AccessPeriod is a part of a day in which a Holder could log in.
type AccessPeriod struct {
	Since time.Time `json:"since,omitzero"` // zero if the holder had access when the day began
	Until time.Time `json:"until,omitzero"` // zero if the holder had access when the day ended, or still has it
}

// Access lists who could log in as root on one node at any time of one day.
type Access struct {
	Node    cluster.Name `json:"node"`
	Holders []Holder     `json:"holders"` // a holder appears once for each set of keys and details
	Gaps    []Gap        `json:"gaps,omitempty"`
}
