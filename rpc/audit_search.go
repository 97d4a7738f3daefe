package rpc

import (
	"bytes"
	"encoding/json"
	"net/http"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/auditsearch"
)

// searchCall is the timeout for a search of a node's audit logs, which may hold several gigabytes.
const searchCall = 10 * time.Minute

// The methods of noded that search the node's audit logs. The request of MethodAuditSearch is an
// auditsearch.Query. Neither request can name a file.
//
// A reply has one JSON object on each line: first the result without its list, and then the items of the
// list. So the master can count the items before it decodes them, and need not copy the events.
var (
	MethodAuditSearch = Method{
		Name:     "audit-search",
		Verb:     http.MethodPost,
		Path:     "/v1/audit/search",
		Tier:     TierMaster,
		MaxBody:  smallBody,
		MaxReply: smallBody + auditsearch.MaxBytes + auditsearch.MaxLimit + 1, // the first line, the events and all newlines
		Timeout:  searchCall,
	}
	MethodAuditAccess = Method{
		Name:     "audit-access",
		Verb:     http.MethodPost,
		Path:     "/v1/audit/access",
		Tier:     TierMaster,
		MaxBody:  smallBody,
		MaxReply: 1 << 20,
		Timeout:  searchCall,
	}
)

// AuditAccessRequest asks a node who could log in there as root on one day.
type AuditAccessRequest struct {
	Day time.Time `json:"day"` // the first instant of a day in UTC
}

// resultHead and accessHead are the first lines of the replies.
type (
	resultHead struct {
		auditsearch.Result
		MoreGaps []auditsearch.Gap `json:"more_gaps,omitempty"` // see splitGaps
	}
	accessHead struct {
		auditsearch.Access
		MoreGaps []auditsearch.Gap `json:"more_gaps,omitempty"`
	}
)

// splitGaps separates the gaps that a master of release 0.10.0 must not get. It takes a kind that it does not know for
// an unreadable file, and so would fail a search because of a gap that is only advisory.
func splitGaps(all []auditsearch.Gap) (gaps, more []auditsearch.Gap) {
	for _, g := range all {
		switch g.Kind {
		case auditsearch.UncleanStop, auditsearch.LinesCut, auditsearch.LoginsUnseen, auditsearch.LoginsLeftOut, auditsearch.UnknownKeys:
			more = append(more, g)
		default:
			gaps = append(gaps, g)
		}
	}
	return gaps, more
}

// LocalAuditComplete is the path on noded's socket at which a POST makes both daemons write all that they have for their
// audit logs. The request is empty, and the reply is an AuditCompleteReply.
const LocalAuditComplete = "/local/v1/audit/complete"

// AuditCompleteReply says what the logs still lack.
type AuditCompleteReply struct {
	Gaps []auditsearch.Gap `json:"gaps,omitempty"`
}

// EncodeAuditResult returns the reply to MethodAuditSearch.
func EncodeAuditResult(r auditsearch.Result) ([]byte, error) {
	events := r.Events
	r.Events = nil
	head := resultHead{Result: r}
	head.Gaps, head.MoreGaps = splitGaps(r.Gaps)
	return joinReplyLines(head, events)
}

// DecodeAuditResult decodes an untrusted reply to MethodAuditSearch. The events are slices of text, and
// are not checked.
func DecodeAuditResult(text []byte) (auditsearch.Result, error) {
	head, events, err := splitReplyLines[resultHead](text)
	head.Events = events
	head.Gaps = append(head.Gaps, head.MoreGaps...)
	return head.Result, err
}

// EncodeAuditAccess returns the reply to MethodAuditAccess.
func EncodeAuditAccess(a auditsearch.Access) ([]byte, error) {
	holders := make([]json.RawMessage, len(a.Holders))
	for i, h := range a.Holders {
		var err error
		if holders[i], err = json.Marshal(h); err != nil {
			return nil, err
		}
	}

	a.Holders = nil
	head := accessHead{Access: a}
	head.Gaps, head.MoreGaps = splitGaps(a.Gaps)
	return joinReplyLines(head, holders)
}

// DecodeAuditAccess decodes an untrusted reply to MethodAuditAccess. It does not check the values.
func DecodeAuditAccess(text []byte) (auditsearch.Access, error) {
	head, holders, err := splitReplyLines[accessHead](text)
	if err != nil {
		return auditsearch.Access{}, err
	}

	a := head.Access
	a.Gaps = append(a.Gaps, head.MoreGaps...)
	a.Holders = make([]auditsearch.Holder, len(holders))
	for i, line := range holders {
		if len(line) > smallBody || json.Unmarshal(line, &a.Holders[i]) != nil {
			return auditsearch.Access{}, errAuditReply()
		}
	}
	return a, nil
}

func errAuditReply() error {
	return cluster.Errorf(cluster.CodeBadFormat, "the answer is malformed or has too many items")
}

// joinReplyLines returns head as JSON and then the items, each followed by a newline.
func joinReplyLines[T resultHead | accessHead](head T, items []json.RawMessage) ([]byte, error) {
	first, err := json.Marshal(head)
	if err != nil {
		return nil, err
	}

	lines := [][]byte{first}
	for _, item := range items {
		lines = append(lines, item)
	}
	return bytes.Join(append(lines, nil), []byte("\n")), nil
}

// splitReplyLines is the inverse of joinReplyLines. It limits the size of the first line and the number
// of items, because a short JSON value can take many times its size in memory.
func splitReplyLines[T resultHead | accessHead](text []byte) (head T, items []json.RawMessage, err error) {
	first, rest, _ := bytes.Cut(text, []byte("\n"))
	fits := len(first) <= smallBody && bytes.Count(rest, []byte("\n")) <= auditsearch.MaxLimit
	if !fits || !bytes.HasSuffix(text, []byte("\n")) || json.Unmarshal(first, &head) != nil {
		return head, nil, errAuditReply()
	}

	for line := range bytes.Lines(rest) {
		items = append(items, line[:len(line)-1])
	}
	return head, items, nil
}
