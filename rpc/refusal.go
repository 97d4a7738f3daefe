package rpc

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/finding/textform"
)

// RequestIDHeader has the ID under which both ends log a call.
const RequestIDHeader = "Rolekey-Request-Id"

const (
	hexDigits    = "0123456789abcdef"
	requestIDLen = 16
	maxRefusal   = 64 << 10
)

// Refusal is the audit record of a call that was not served.
type Refusal struct {
	Reason     cluster.Code
	PeerDigest cluster.Digest // zero: no certificate
	PeerNode   cluster.NodeID // zero: unknown
	Method     string
	Remote     string
	RequestID  string
	Suppressed int64 // earlier refusals of this connection that were only counted
}

// refusalBody is a refusal on the wire.
type refusalBody struct {
	cluster.Error
	Version *cluster.Version `json:"version,omitempty"` // the map that the node holds
}

// refusalOf returns the refusal for an error of a handler. An error without a code
// is an internal one. Its text may help a stranger, so only trusted peers get it.
func refusalOf(err error, trusted bool) refusalBody {
	var stamp *StampError
	var coded *cluster.Error
	switch {
	case errors.As(err, &stamp):
		return refusalBody{Error: *stamp.Refusal, Version: &stamp.Held}
	case errors.As(err, &coded):
		return refusalBody{Error: *coded}
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return refusalBody{Error: *cluster.Errorf(cluster.CodeUnavailable, "the call took too long on this node, or was cut off")}
	case trusted:
		return refusalBody{Error: *cluster.Errorf(cluster.CodeInternal, "%s", err)}
	default:
		return refusalBody{Error: *cluster.Errorf(cluster.CodeInternal, "internal error: the log of this node has the details under the request id")}
	}
}

func writeRefusal(w http.ResponseWriter, status int, body refusalBody) {
	text, err := json.Marshal(body)
	if err != nil {
		// Cannot happen: all fields are strings and numbers.
		http.Error(w, string(body.Code), status)
		return
	}
	writeJSON(w, status, text)
}

func writeJSON(w http.ResponseWriter, status int, text []byte) {
	w.Header()["Content-Type"] = contentJSON
	w.WriteHeader(status)
	_, _ = w.Write(text) // a peer that left needs no answer
}

// Shared header values; net/http does not change them.
var (
	contentJSON = []string{"application/json"}
	contentRaw  = []string{"application/octet-stream"}
)

// readRefusal decodes the refusal of a server.
func readRefusal(status int, body io.Reader, node string) error {
	text, err := io.ReadAll(io.LimitReader(body, maxRefusal))
	if err != nil {
		return fmt.Errorf("read refusal: %w", err)
	}
	var b refusalBody
	if json.Unmarshal(text, &b) != nil || b.Code == "" {
		e := cluster.Errorf(cluster.CodeUnavailable, textform.UnexpectedStatus, status)
		e.Node = node
		return e
	}
	if b.Node == "" {
		b.Node = node
	}
	if b.Version != nil {
		return &StampError{&b.Error, *b.Version}
	}
	return &b.Error
}

type requestIDKey struct{}

// WithRequestID returns a context whose calls have the ID of the request that they
// serve. So one ID finds all calls that a request caused. A malformed ID is
// ignored.
func WithRequestID(ctx context.Context, id string) context.Context {
	return context.WithValue(ctx, requestIDKey{}, id)
}

func requestIDOf(ctx context.Context) string {
	if id, _ := ctx.Value(requestIDKey{}).(string); wellFormed(id) {
		return id
	}
	return NewRequestID()
}

// NewRequestID returns 16 random hex digits. They only tell calls apart, so they
// may be predictable.
func NewRequestID() string {
	var b [requestIDLen]byte
	n := rand.Uint64()
	for i := range b {
		b[i] = hexDigits[n&0xf]
		n >>= 4
	}
	return string(b[:])
}

// RequestID returns the caller's ID if it is well formed, since it is written to
// logs; else it returns a new one.
func RequestID(h http.Header) string {
	if id := h.Get(RequestIDHeader); wellFormed(id) {
		return id
	}
	return NewRequestID()
}

func wellFormed(id string) bool {
	return len(id) == requestIDLen && strings.Trim(id, hexDigits) == ""
}
