package rpc

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"runtime/debug"
	"time"

	"github.com/gorilla/mux"
	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/internal/slack"
)

// Handler serves one RPC method. Its result becomes the reply: nil is sent as {}, a []byte as raw
// bytes, and anything else as JSON. An error of type *cluster.Error is passed to the caller unchanged.
type Handler func(ctx context.Context, q *Request) (any, error)

// Request is an incoming call that has been authorized. Only the call's handler may use it.
type Request struct {
	Grant Grant         // the caller's rights when the call arrived; Effect checks them again
	Stamp Stamp         // the master's map version and raft term; set only for mutating calls
	ID    string        // request ID, for logs
	HTTP  *http.Request // the underlying request, with a size-limited body

	method *Method
	srv    *Server
	conn   *conn
	exempt bool    // the call delivers a map, so Revoke does not wait for it
	slot   slotKey // set if the call counts against the limit of large calls

	deadline   time.Time
	body       *timedBody              // nil without a body; guarded by conn.mu
	patient    *queuedBody             // set if the body, when large, must queue behind other large bodies
	cancel     context.CancelCauseFunc // ends the handler's context; guarded by conn.mu
	prev, next *Request                // in the connection's list of running calls; guarded by conn.mu
}

// Arg returns the argument of the call: the variable in the path, or the method's
// query parameter.
func (q *Request) Arg() string { return argOf(q.method, q.HTTP) }

func argOf(m *Method, r *http.Request) string {
	if name := m.variable(); name != "" {
		return mux.Vars(r)[name]
	}
	if m.Query == "" {
		return ""
	}
	return r.URL.Query().Get(m.Query)
}

// TLS returns the TLS state of the caller's connection. A joining node uses the state's exporter value
// (RFC 8446 §7.5) when it proves that it has the join token, so that the proof is valid only on this
// connection.
func (q *Request) TLS() *tls.ConnectionState { return q.HTTP.TLS }

// Peer returns the caller's identity, as established by the TLS handshake.
func (q *Request) Peer() Peer { return q.conn.peer }

// Decode reads the body into v. The body must be one JSON document without unknown fields.
//
// If the call delivers a map, Decode also tells Revoke not to wait for this call. The call's handler
// runs Revoke, and would otherwise wait for itself if the map revokes the sender.
func (q *Request) Decode(v any) error {
	err := decodeBody(q.HTTP, v)
	if q.patient != nil {
		q.patient.releaseReadLock()
	}
	if err != nil {
		return err
	}
	if q.method.Delivers && !q.exempt {
		q.exempt = true
		q.conn.exemptCall()
	}
	return nil
}

func decodeBody(r *http.Request, v any) error {
	if d, ok := v.(*MapDelivery); ok {
		return readDelivery(r.Body, d)
	}
	text, err := io.ReadAll(r.Body)
	if err != nil {
		return bodyError(err)
	}
	return decodeStrictly(text, v)
}

// bodyError returns the error for a body that could not be read.
func bodyError(err error) error {
	var tooLarge *http.MaxBytesError
	var coded *cluster.Error
	switch {
	case errors.As(err, &tooLarge):
		return errTooLarge(tooLarge.Limit)
	case errors.As(err, &coded):
		return err
	}
	return fmt.Errorf("%w: %w", cluster.Errorf(cluster.CodeBadFormat, "the body is incomplete"), brokenBodyError{err})
}

// brokenBodyError wraps the read error for a request body that ended prematurely.
type brokenBodyError struct{ error }

func (e brokenBodyError) Unwrap() error { return e.error }

// IsAbandoned reports whether the call failed with err only because the caller went away. For example,
// the master cancels its remaining sign calls once a majority has signed. An abandoned call is not
// counted as refused. A call that this node rejected or cut off is not abandoned, even if the caller
// does not wait for the reply.
func (q *Request) IsAbandoned(err error) bool {
	switch {
	case q.conn.isRevoked():
		return false
	case errors.As(err, new(brokenBodyError)):
		return q.body != nil && time.Now().Before(q.body.by)
	}
	return q.HTTP.Context().Err() != nil && errors.Is(err, context.Canceled)
}

// decodeStrictly decodes one JSON document without unknown fields.
func decodeStrictly(text []byte, v any) error {
	dec := json.NewDecoder(bytes.NewReader(text))
	dec.DisallowUnknownFields()
	if err := dec.Decode(v); err != nil {
		return cluster.Errorf(cluster.CodeBadFormat, "body: %v", err)
	}
	if _, err := dec.Token(); err != io.EOF {
		return cluster.Errorf(cluster.CodeBadFormat, "body: there is more data after the JSON document")
	}
	return nil
}

func errTooLarge(limit int64) *cluster.Error {
	return cluster.Errorf(cluster.CodeTooLarge, "the body is larger than %d bytes", limit)
}

// Handle registers h as the handler for the method m, and must be called before Run. It panics if m has
// no Timeout. For a mutating method, it also panics unless m.Tier is TierMaster and ServerConfig.Terms
// is set.
func (s *Server) Handle(m Method, h Handler) {
	if s.served.Load() || !s.canServe(&m) {
		panic("rpc: method " + m.Name + " cannot be served")
	}
	s.shortestCall = min(cmp.Or(s.shortestCall, m.Timeout), m.Timeout)
	s.router.HandleFunc(m.Path, func(w http.ResponseWriter, r *http.Request) {
		s.serve(&m, h, w, r)
	}).Methods(m.Verb).Name(m.Name)
}

func (s *Server) canServe(m *Method) bool {
	canCheckStamp := s.cfg.Terms != nil && m.Tier == TierMaster
	return m.Timeout > 0 && (!m.Mutating || canCheckStamp)
}

// serve handles one call. It authorizes the caller by the current view before it reads any of the body.
//
// The call is registered with its connection before the view is read. So a concurrent revocation cannot
// miss it: either the call sees the new view, or Revoke finds the call.
func (s *Server) serve(m *Method, h Handler, w http.ResponseWriter, r *http.Request) {
	c := r.Context().Value(connKey{}).(*conn)
	q := &Request{
		ID:       RequestID(r.Header),
		HTTP:     r,
		method:   m,
		srv:      s,
		conn:     c,
		deadline: time.Now().Add(slack.Add(m.Timeout)),
	}

	if !c.beginCall(q) {
		// The connection accepts no new calls. Close it, unless it still has to acknowledge a map that
		// it has delivered.
		if !c.hasExemptCall() {
			c.abort()
		}
		panic(http.ErrAbortHandler) // makes net/http end the call without a response
	}
	defer c.endCall(q)

	view := s.cfg.View()
	q.Grant = s.classify(view, c)
	if e := q.Grant.Allow(m, view, s.isFreshFor(m)); e != nil {
		s.refuse(w, q, e)
		return
	}

	if s.cfg.Called != nil {
		s.cfg.Called(q)
	}

	if m.isExpensive(q.Grant.Tier) {
		key, ok := s.slots.acquireSlot(c, &q.Grant)
		if !ok {
			s.refuse(w, q, errManyCalls)
			return
		}
		// Keep the slot until the reply has been written, because the reply also takes memory.
		defer s.slots.releaseSlot(key)
		q.slot = key
	}

	out, err := s.runHandler(q, h, w)
	if err != nil {
		s.refuse(w, q, err)
		return
	}

	if m.Mutating && s.cfg.Served != nil {
		s.cfg.Served(Served{q.Caller(), m.Name, q.Stamp})
	}
	s.answer(w, q, out)
}

// classify returns the rights that view gives to the peer of c. It also checks the certificate's
// expiry, which may have passed since the handshake.
func (s *Server) classify(view *candmap.View, c *conn) Grant {
	g := s.classifyPeer(view, &c.peer)
	g.applyExpiry(&c.peer.Identity, s.cfg.Now())
	return g
}

// classifyPeer is like Classify, but reduces a candidate to TierOpen if the local administrator has
// evicted it.
func (s *Server) classifyPeer(view *candmap.View, peer *Peer) Grant {
	g := Classify(view, peer)
	if g.Tier >= TierCandidate && s.cfg.Evicted != nil && s.cfg.Evicted(g.Node) {
		g.Tier, g.Lack = TierOpen, cluster.CodeEvicted
	}
	return g
}

var errManyCalls = cluster.Errorf(cluster.CodeBusy,
	"too many large calls are running, from this peer or from all peers of its kind").
	WithHint("try again when other calls have finished")

// runHandler sets the limits of the call and runs its handler.
func (s *Server) runHandler(q *Request, h Handler, w http.ResponseWriter) (out any, err error) {
	m := q.method
	if m.Mutating {
		if q.Stamp, err = ParseStamp(q.HTTP.Header.Get(StampHeader)); err != nil {
			return nil, err
		}
		if err := s.reauthorizeCall(q); err != nil {
			return nil, err
		}
	}

	if err := s.boundBody(q, w); err != nil {
		return nil, err
	}

	ctx := q.HTTP.Context()
	if m.Delivers {
		// Do not cancel the handler when the connection closes, because the delivered map may revoke
		// that very connection.
		ctx = context.WithoutCancel(ctx)
	}
	if m.Delivers || m.Mutating {
		ctx = audit.WithCaller(ctx, q.Caller())
	}

	if q.patient != nil {
		defer q.patient.releaseReadLock()
	}

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	q.conn.setDeadlines(q, cancel)

	defer func() {
		if v := recover(); v != nil {
			s.log.Error("rpc handler panicked",
				zap.String("method", m.Name), zap.Any("value", v), zap.ByteString("stack", debug.Stack()))
			err = fmt.Errorf("serve %s: panic", m.Name)
		}
	}()

	return h(&callContext{ctx, q}, q)
}

// boundBody limits the size of the request body and the time in which it must arrive. Callers below
// TierCandidate get the tightest limits.
func (s *Server) boundBody(q *Request, w http.ResponseWriter) error {
	r := q.HTTP
	m := q.method
	if r.ContentLength == 0 || r.Body == http.NoBody {
		return nil
	}

	limit := m.MaxBody
	switch {
	case q.Grant.Tier < TierCandidate:
		limit = min(limit, s.limits.LargeBody)
	case q.Grant.Tier == TierCandidate && m.Delivers:
		limit = min(limit, 2*s.limits.LargeBody) // enough for the roster of the largest cluster
	}
	if r.ContentLength > limit {
		return errTooLarge(limit)
	}

	by := time.Now().Add(s.limits.Body)
	if q.Grant.Tier >= TierCandidate && q.deadline.After(by) {
		by = q.deadline
	}
	body := &timedBody{ReadCloser: http.MaxBytesReader(w, r.Body, limit), by: by}
	r.Body = body

	if m.isExpensive(q.Grant.Tier) && q.Grant.Tier < TierCandidate {
		q.patient = &queuedBody{ReadCloser: body, q: q, key: q.slot, free: freeBody}
		r.Body = q.patient
	}

	q.conn.mu.Lock()
	defer q.conn.mu.Unlock()
	q.body = body
	return nil
}

func (s *Server) answer(w http.ResponseWriter, q *Request, out any) {
	s.setCloseIfRevoked(w, q)

	switch v := out.(type) {
	case nil:
		writeJSON(w, http.StatusOK, emptyJSON)
	case []byte:
		w.Header()["Content-Type"] = contentRaw
		_, _ = w.Write(v) // a write error means that the peer is gone
	case MapPull:
		w.Header()["Content-Type"] = contentJSON
		_ = writePull(w, &v) // a write error means that the peer is gone
	default:
		text, err := json.Marshal(v)
		if err != nil {
			s.refuse(w, q, fmt.Errorf("encode answer: %w", err))
			return
		}
		writeJSON(w, http.StatusOK, text)
	}
}

var emptyJSON = []byte("{}")

// setCloseIfRevoked sets "Connection: close" if the connection has been revoked and was kept open only to
// send the reply to q.
func (s *Server) setCloseIfRevoked(w http.ResponseWriter, q *Request) {
	if q.exempt && q.conn.isRevoked() {
		w.Header().Set("Connection", "close")
	}
}

// refuse sends the refusal to the peer, counts it and logs it.
func (s *Server) refuse(w http.ResponseWriter, q *Request, err error) {
	body := refusalOf(err, q.Grant.Tier >= TierCandidate)
	body.Node = string(s.cfg.Node())
	body.RequestID = q.ID

	if body.Code == cluster.CodeInternal {
		s.log.Error("rpc failed", zap.String("method", q.method.Name), zap.String("request_id", q.ID), zap.Error(err))
	}
	if !q.IsAbandoned(err) {
		s.audit(q.conn, Refusal{
			Reason:     body.Code,
			PeerDigest: q.conn.peer.Digest,
			PeerNode:   q.conn.peer.Identity.Node,
			Method:     q.method.Name,
			RequestID:  q.ID,
		})
	}

	s.setCloseIfRevoked(w, q)
	writeRefusal(w, body.Code.HTTPStatus(), body)
}

func (s *Server) notFound(w http.ResponseWriter, r *http.Request) {
	s.refuseUnknownPath(w, r, http.StatusNotFound)
}

// refuseVerb rejects a request with the wrong HTTP method. It lists the methods that the path supports
// in the Allow header, as RFC 9110 §15.5.6 requires.
func (s *Server) refuseVerb(w http.ResponseWriter, r *http.Request) {
	for _, verb := range [...]string{http.MethodGet, http.MethodPost, http.MethodPut} {
		other := *r
		other.Method = verb
		var match mux.RouteMatch
		if s.router.Match(&other, &match) && match.MatchErr == nil {
			w.Header().Add("Allow", verb)
		}
	}
	s.refuseUnknownPath(w, r, http.StatusMethodNotAllowed)
}

// refuseUnknownPath refuses and audits a request that matches no method.
func (s *Server) refuseUnknownPath(w http.ResponseWriter, r *http.Request, status int) {
	c := r.Context().Value(connKey{}).(*conn)
	e := *cluster.Errorf(cluster.CodeNotFound, "this server has no such call")
	e.Node = string(s.cfg.Node())
	e.RequestID = RequestID(r.Header)
	s.audit(c, Refusal{
		Reason:     e.Code,
		PeerDigest: c.peer.Digest,
		PeerNode:   c.peer.Identity.Node,
		Method:     "unknown",
		RequestID:  e.RequestID,
	})
	writeRefusal(w, status, refusalBody{Error: e})
}
