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
	Limit     int         `json:"limit"` // if more events match, refused calls and then the oldest events are dropped

	// About is the full or short name of a node that the events concern. The node need not exist any more.
	// AboutID is its UUID, if that is known.
	About   string         `json:"about,omitempty"`
	AboutID cluster.NodeID `json:"about_id,omitzero"`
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
	case q.About != "" && !isHostName(q.About):
		return refuse("about %.80q: want the name of a node", q.About)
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

// isHostName reports whether s has the length and the characters of a host name.
func isHostName(s string) bool {
	return s != "" && len(s) <= 253 && !strings.ContainsFunc(s, separatesHostNames)
}

func separatesHostNames(r rune) bool {
	isLetter := ('a' <= r && r <= 'z') || ('A' <= r && r <= 'Z')
	isDigit := '0' <= r && r <= '9'
	return !isLetter && !isDigit && r != '.' && r != '-' && r != '_'
}

func (q Query) period() period { return period{q.Since, q.Until} }

func isPlausible(t time.Time) bool { return t.Unix() >= 0 && t.UTC().Year() <= 9999 }

func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// Result is the answer to a Query.
type Result struct {
	// Events holds the log's own JSON objects, sorted by time, with the oldest first.
	Events []json.RawMessage `json:"events"`

	// Cut is true if further events match, but did not fit Query.Limit or MaxBytes. OnlyRefusalsCut is true if all
	// of those are refused calls.
	Cut             bool `json:"cut,omitempty"`
	OnlyRefusalsCut bool `json:"only_refusals_cut,omitempty"`

	Gaps []Gap `json:"gaps,omitempty"`

	// Changes lists the ranges of raft entries whose events masterd's log has, whether or not they match the query.
	Changes []ChangeRange `json:"changes,omitempty"`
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
