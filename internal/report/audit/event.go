package audit

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/safetext"
)

// Size limits of an audit line.
const (
	MaxLine = 12 << 10
	MaxText = 256 // bytes per text field; the longest host name has 253

	// maxValues and MaxText limit Before and After, but only in a line that would exceed MaxLine.
	maxValues = 32
)

// MaxCountSpan is the longest time between the first and the last login that one SSHLogin event counts.
const MaxCountSpan = time.Minute

// Values describes the state of an object before or after an event, such as {"role": "regular"}.
type Values map[string]string

// FormatTime returns t as a value of an event, with the precision of a line's time.
func FormatTime(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) }

// ParseTime returns the time in the value with the given name, or the zero time if there is none.
func (v Values) ParseTime(name string) time.Time {
	t, _ := time.Parse(time.RFC3339Nano, v[name]) // the result is zero on error
	return t.UTC()
}

// Caller identifies who requested an audited action.
type Caller struct {
	Actor      string         // a person or program, such as "root (local socket)"
	Person     string         // the administrator whose SSH session made the request; empty if unknown
	UID        *uint32        // user ID of the caller, if it is a process on this machine
	PeerNode   cluster.NodeID // the calling node; zero if the caller is not a node of the cluster
	PeerDigest cluster.Digest // digest of the caller's certificate; zero if it has none
	Remote     string         // the caller's address and port
	RequestID  string         // ties the lines of one request together, on all machines
	Reason     string         // why the caller made the request, in the caller's own words
}

type callerKey struct{}

// WithCaller returns a copy of ctx that carries c, so that work done under it can be attributed to that
// caller.
func WithCaller(ctx context.Context, c Caller) context.Context {
	return context.WithValue(ctx, callerKey{}, c)
}

// CallerOf returns the caller in a context, or a zero Caller.
func CallerOf(ctx context.Context) Caller {
	c, _ := ctx.Value(callerKey{}).(Caller)
	return c
}

// Event describes one action for the audit log. Only Act is required. Texts that are too long are
// truncated. Do not put secrets or error texts into an Event; use error codes.
type Event struct {
	Act     Act
	Outcome Outcome
	Code    cluster.Code // why the action was refused or failed
	Caller
	Op      string // the operation, such as an RPC method or a command; depends on Act
	Target  string // what was acted on, such as a node, key, job or address
	Before  Values
	After   Values
	Version cluster.Version // version of the map that the action is based on; zero means the current map
	Count   int64           // the number of occurrences, if one line represents several
	Time    time.Time       // when the event happened; zero means now

	// The following fields are set only for the events that every candidate logs; see Line.
	Epoch, Index uint64
	Follows      *Link
}

// Link is the evidence that a log has all events of a range of raft entries. The range begins after Index,
// and ends with the entry of the line that has the link. The zero Link marks the first entry that the
// candidates log at all.
type Link struct {
	// Index is that of the previous entry that had events, or of the last entry that the node has skipped.
	Index uint64 `json:"index"`

	// Time is not earlier than the time of any entry up to Index that had events.
	Time time.Time `json:"time,omitzero"`
}

// Of returns a copy of e whose Outcome and Code are derived from err. A nil err gives OK.
func (e Event) Of(err error) Event {
	e.Code = cluster.CodeOf(err)
	switch e.Code {
	case "":
		e.Outcome = OK
	case cluster.CodeInternal, cluster.CodeUnavailable, cluster.CodeNoQuorum:
		e.Outcome = Failed
	default:
		e.Outcome = Refused
	}
	return e
}

// Line is the written form of an event. Its comments appear in docs/reference/audit-events.rst.
type Line struct {
	// The time by this machine's clock, as RFC 3339 in UTC.
	Time time.Time `json:"time"`
	// The name of this node, or the host name if the machine is in no cluster.
	Node string `json:"node"`
	// The daemon that wrote the line: "noded" or "masterd".
	Daemon string `json:"daemon"`
	// The kind of event.
	Act Act `json:"act"`
	// The result: "ok", "refused" (a rule forbids the action) or "failed" (it could not be done).
	Outcome Outcome `json:"outcome"`
	// The reason for a refusal or failure; see docs/reference/error-codes.rst.
	Code cluster.Code `json:"code,omitempty"`
	// Who made the request: "root (local socket)", "uid 996 (local socket)", a user of the remote API, "node
	// NAME", "ganeti sync (RAPI)", or "masterd" for the master's automatic actions.
	Actor string `json:"actor,omitempty"`
	// The administrator whose SSH session or certificate made the request, or whom the event concerns. Root on
	// the machine where the command ran can forge this name.
	Person string `json:"person,omitempty"`
	// The user ID of the local process that made the request.
	UID *uint32 `json:"uid,omitempty"`
	// The UUID of the calling node, as proved by its certificate.
	PeerNode string `json:"peer_node,omitempty"`
	// The SHA-256 digest of the calling node's certificate.
	PeerDigest string `json:"peer_digest,omitempty"`
	// The address and port from which the request came. For a command that --on-master forwarded to the
	// master, this field shows the node where the command was typed.
	Remote string `json:"remote,omitempty"`
	// The operation, such as a call, command or job. Its meaning for each event is described below.
	Op string `json:"op,omitempty"`
	// The node, job, file or other object that was acted on.
	Target string `json:"target,omitempty"`
	// An object with the old values of what changed.
	Before Values `json:"before,omitempty"`
	// An object with the new values of what changed.
	After Values `json:"after,omitempty"`
	// The candidate map that was in force or that the event concerns, as EPOCH.VERSION. Each recovery of the
	// cluster starts a new epoch.
	MapVersion string `json:"map_version,omitempty"`
	// An ID that is the same in all lines that one request caused, on all nodes.
	RequestID string `json:"request_id,omitempty"`
	// The text that the caller gave with --reason, or with the remote API's parameter "reason".
	Reason string `json:"reason,omitempty"`
	// A number that depends on the event. If a rate limit kept lines out of the log, it is the number of those
	// lines.
	Count int64 `json:"count,omitempty"`
	// True if a long value in this line was truncated, or if "before" and "after" were omitted because of
	// their size.
	Cut bool `json:"cut,omitempty"`
	// For an event that every master candidate logs, the epoch in which the change was made.
	Epoch uint64 `json:"epoch,omitempty"`
	// For an event that every master candidate logs, the position of the change in the Raft log of its epoch.
	Index uint64 `json:"index,omitempty"`
	// An object with the "index" and "time" of the preceding change, in the last line of each change that
	// every master candidate logs. A search uses it to find missing changes, and does not print it.
	Follows *Link `json:"follows,omitempty"`
}

// outcome returns e.Outcome if it is set. Otherwise it returns Refused if e has an error code, and OK
// if not.
func (e *Event) outcome() Outcome {
	switch {
	case e.Outcome != "":
		return e.Outcome
	case e.Code != "":
		return Refused
	}
	return OK
}

// encode returns l as JSON with a trailing newline. If the line would exceed MaxLine, encode truncates the
// values of Before and After, then drops them, and at last drops the reason.
func (l *Line) encode() []byte {
	if year := l.Time.Year(); year < 0 || year > 9999 { // JSON cannot encode such a time
		l.Time = time.Time{}
		l.Cut = true
	}

	b, _ := json.Marshal(l) // the other members can always be encoded
	for _, shorten := range []func(){
		func() { l.Before, l.After = l.clipAll(l.Before), l.clipAll(l.After) },
		func() { l.Before, l.After = nil, nil },
		func() { l.Reason = "" },
	} {
		if len(b) < MaxLine {
			break
		}
		shorten()
		l.Cut = true
		b, _ = json.Marshal(l)
	}
	return append(b, '\n')
}

// fillFrom copies the fields of e into l, truncating texts that are too long.
func (l *Line) fillFrom(e Event) {
	l.Act = e.Act
	l.Outcome = e.outcome()
	l.Code = e.Code
	l.UID = e.UID
	l.Count = e.Count
	l.Before, l.After = e.Before, e.After
	l.Epoch, l.Index = e.Epoch, e.Index
	l.Follows = e.Follows
	l.Reason = safetext.CutText(e.Reason, MaxText, "")

	for _, t := range []struct {
		to   *string
		from string
	}{{&l.Actor, e.Actor}, {&l.Person, e.Person}, {&l.Remote, e.Remote}, {&l.Op, e.Op}, {&l.Target, e.Target}, {&l.RequestID, e.RequestID}} {
		*t.to = l.clip(t.from)
	}

	if !e.PeerNode.IsZero() {
		l.PeerNode = e.PeerNode.String()
	}
	if !e.PeerDigest.IsZero() {
		l.PeerDigest = e.PeerDigest.String()
	}
	if !e.Version.IsZero() {
		l.MapVersion = e.Version.String()
	}
}

// clip truncates s to at most MaxText bytes, at a character boundary. It sets l.Cut if s was too long.
func (l *Line) clip(s string) string {
	if len(s) <= MaxText {
		return s
	}
	l.Cut = true
	return strings.Clone(safetext.CutText(s, MaxText, ""))
}

func (l *Line) clipAll(v Values) Values {
	if len(v) == 0 {
		return nil
	}
	out := Values{}
	for _, k := range slices.Sorted(maps.Keys(v)) {
		if len(out) == maxValues {
			l.Cut = true
			break
		}
		out[l.clip(k)] = l.clip(v[k])
	}
	return out
}
