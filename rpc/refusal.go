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
	"rolekey/internal/report/textform"
)

// RequestIDHeader is the HTTP header with the ID under which both client and server log a call.
const RequestIDHeader = "Rolekey-Request-Id"

const (
	hexDigits    = "0123456789abcdef"
	requestIDLen = 16
	maxRefusal   = 64 << 10
)

// Refusal is the audit record of a call that was not served.
type Refusal struct {
	Reason     cluster.Code
	PeerDigest cluster.Digest // digest of the peer's certificate; zero if it had none
	PeerNode   cluster.NodeID // the peer's node; zero if unknown
	Method     string
	Remote     string
	RequestID  string
}

// refusalBody is the JSON body of an error reply.
type refusalBody struct {
	cluster.Error
	Version *cluster.Version `json:"version,omitempty"` // the server's map version; set only for a StampError
}

// refusalOf converts a handler's error into the body of an error reply. An error without a code is
// reported as an internal error. The text of such an error may help an attacker, and is included only
// if the argument trusted is true.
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
	_, _ = w.Write(text) // a write error means that the peer is gone
}

// Shared header values; net/http does not change them.
var (
	contentJSON = []string{"application/json"}
	contentRaw  = []string{"application/octet-stream"}
)

// readRefusal decodes a server's error reply and returns it as an error. node is the server's name,
// which is used if the reply does not include one.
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

// WithRequestID returns a context that makes outgoing calls carry id, the ID of the request being
// served. All calls that one request caused can then be found in the logs by that ID. A malformed id is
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

// NewRequestID returns a request ID of 16 random hex digits. The ID only distinguishes calls, so it
// need not be cryptographically random.
func NewRequestID() string {
	var b [requestIDLen]byte
	n := rand.Uint64()
	for i := range b {
		b[i] = hexDigits[n&0xf]
		n >>= 4
	}
	return string(b[:])
}

// RequestID returns the request ID in the headers h, or a new one if there is none. An ID that does not
// consist of 16 lowercase hex digits, such as a UUID, is replaced by the first 16 digits of its SHA-256
// hash. So all attempts of a request get the same ID, and a caller cannot put other text into the logs.
func RequestID(h http.Header) string {
	id := h.Get(RequestIDHeader)
	switch {
	case id == "":
		return NewRequestID()
	case wellFormed(id):
		return id
	}
	return cluster.DigestOf([]byte(id)).String()[:requestIDLen]
}

func wellFormed(id string) bool {
	return len(id) == requestIDLen && strings.Trim(id, hexDigits) == ""
}
