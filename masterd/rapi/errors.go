package rapi

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strconv"
	"strings"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/stall"
)

// statusError is an error in the style of Ganeti's API: an HTTP status and a message.
type statusError struct {
	status  int
	message string
}

// Error implements error.
func (e *statusError) Error() string { return e.message }

// hintedError adds a hint to a statusError. If hintedErrors are nested, the response has the outermost hint.
type hintedError struct {
	error
	hint string
}

// Unwrap returns the cause for errors.As.
func (e hintedError) Unwrap() error { return e.error }

func badRequest(message string) error { return &statusError{http.StatusBadRequest, message} }

var errNotFound = &statusError{http.StatusNotFound, "Not Found"}

// explanations holds the text of an error's "explain" field for each HTTP status. Ganeti's server sends
// the same texts, which come from Python's http.server.
var explanations = map[int]string{
	400: "Bad request syntax or unsupported method",
	401: "No permission -- see authorization schemes",
	403: "Request forbidden -- authorization will not help",
	404: "Nothing matches the given URI",
	409: "Request conflict",
	413: "Entity is too large",
	415: "Entity body in unsupported format",
	422: "The request was understood but cannot be followed",
	429: "Too many requests at a time",
	500: "Server got itself in trouble",
	501: "Server does not support this operation",
	503: "The server cannot process the request due to a high load",
}

// reasons maps the HTTP status of a statusError to Rolekey's stable error code.
var reasons = map[int]cluster.Code{
	400: cluster.CodeBadFormat, 401: cluster.CodeUnauthorized, 403: cluster.CodeForbidden, 404: cluster.CodeNotFound,
	413: cluster.CodeTooLarge, 415: cluster.CodeUnsupportedFormat, 501: cluster.CodeUnsupportedFormat,
}

// escape escapes HTML special characters exactly as Python's html.escape does.
var escape = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;", `"`, "&quot;", "'", "&#x27;")

// errorBody converts err to the body of an error response. The error's text is not redacted, since
// clients are allowed to see all of it.
func errorBody(err error) wire.Error {
	body := wire.Error{Code: http.StatusInternalServerError, Message: err.Error(), Reason: cluster.CodeInternal}

	var coded *cluster.Error
	var plain *statusError
	switch {
	case errors.As(err, &plain):
		body.Code = plain.status
		body.Message = plain.message
		body.Reason = reasons[plain.status]
		if hinted, ok := errors.AsType[hintedError](err); ok {
			body.Hint = hinted.hint
		}
	case errors.As(err, &coded):
		body.Code = coded.Code.HTTPStatus()
		body.Message = coded.Message
		body.Reason = coded.Code
		body.Hint, body.Node = coded.Hint, coded.Node
		body.ChangesStopped = errors.As(err, new(stall.Error))
		body.ClocksDiffer = errors.As(err, new(*stall.ClockError))
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		body.Code, body.Reason = http.StatusServiceUnavailable, cluster.CodeUnavailable
		body.Message = "The master daemon is stopping, or did not answer in time"
		body.Unsure = true
	}

	body.Message = escape.Replace(body.Message)
	body.Explain = explanations[body.Code]
	return body
}

func writeError(w http.ResponseWriter, body wire.Error) {
	if body.Code == http.StatusUnauthorized {
		w.Header().Set("WWW-Authenticate", `Basic realm="Ganeti Remote API"`)
	}
	writeJSON(w, body.Code, body)
}

// encodeJSON returns the object as JSON, with a newline at the end.
func encodeJSON(v any) ([]byte, error) {
	var text bytes.Buffer
	enc := json.NewEncoder(&text)
	enc.SetEscapeHTML(false)
	err := enc.Encode(v)
	return text.Bytes(), err
}

// writeJSON writes a response with the given status and v as its JSON body.
func writeJSON(w http.ResponseWriter, status int, v any) {
	text, err := encodeJSON(v)
	if err != nil {
		status = http.StatusInternalServerError
		text = []byte(`{"code": 500, "message": "The answer cannot be encoded", "explain": null}` + "\n")
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Content-Length", strconv.Itoa(len(text)))
	w.WriteHeader(status)
	_, _ = w.Write(text) // ignore the error: the client may have closed the connection
}
