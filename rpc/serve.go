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
	"rolekey/internal/audit"
	"rolekey/internal/slack"
)

// Handler serves a method. Its result is the answer: nil for {}, []byte for raw
// bytes, anything else as JSON. The caller gets an error of type *cluster.Error
// unchanged.
type Handler func(ctx context.Context, q *Request) (any, error)

// Request is a call that the caller may make. Only its handler may use it.
type Request struct {
	Grant Grant         // the caller's rights when the call arrived; Effect checks them again
	Stamp Stamp         // of a mutating call
	ID    string        // for logs
	HTTP  *http.Request // its body is bounded

	method *Method
	srv    *Server
	conn   *conn
	exempt bool    // the call delivers a map, so Revoke does not wait for it
	slot   slotKey // set if the call counts against the limit of large calls

	deadline   time.Time
	body       *timedBody              // nil without a body; guarded by conn.mu
	patient    *patientBody            // set if a large body must wait for its turn to be read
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

// TLS returns the state of the caller's connection. Admission binds its proof to
// the exporter value in it.
func (q *Request) TLS() *tls.ConnectionState { return q.HTTP.TLS }

// Peer returns what TLS proved about the caller.
func (q *Request) Peer() Peer { return q.conn.peer }

// Decode reads the body, one JSON document without unknown fields, into v.
//
// Once a call that delivers a map is decoded, Revoke does not wait for it. The map may revoke its own
// sender, and the call would then wait for itself.
func (q *Request) Decode(v any) error {
	err := decodeBody(q.HTTP, v)
	if q.patient != nil {
		q.patient.endTurn()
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

// brokenBodyError is the error of a stream that has ended within a body.
type brokenBodyError struct{ error }

func (e brokenBodyError) Unwrap() error { return e.error }

// IsAbandoned reports whether a call has failed only because its caller has gone, as the master does
// when a majority has signed. Such a call does not count as refused. A call that this node has rejected
// or cut off does, even if the caller does not wait for the answer.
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

// Handle registers a method, and must be called before Run. It panics if the method has no timeout, or
// if it is mutating and either is not reserved for the master or the server has no store for terms.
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
		// The connection accepts no calls. It stays open only to acknowledge a map that it has delivered.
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
		defer s.slots.releaseSlot(key) // after the answer is written, which also takes memory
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

// classify returns what the current view grants the caller. It checks the
// certificate again, which may have expired since the handshake.
func (s *Server) classify(view *candmap.View, c *conn) Grant {
	g := s.classifyPeer(view, &c.peer)
	g.applyExpiry(&c.peer.Identity, s.cfg.Now())
	return g
}

// classifyPeer is Classify, but refuses candidates that local root has evicted.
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
		ctx = context.WithoutCancel(ctx) // the map may close the connection on which it arrived
	}
	if m.Delivers || m.Mutating {
		ctx = audit.WithCaller(ctx, q.Caller())
	}

	if q.patient != nil {
		defer q.patient.endTurn()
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

// boundBody limits the size of the body and the time in which it must arrive. Callers below the tier of
// candidates get the tightest limits.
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
		limit = min(limit, 2*s.limits.LargeBody) // the roster of the largest cluster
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
		q.patient = &patientBody{ReadCloser: body, q: q, key: q.slot, free: freeBody}
		r.Body = q.patient
	}

	q.conn.mu.Lock()
	defer q.conn.mu.Unlock()
	q.body = body
	return nil
}

func (s *Server) answer(w http.ResponseWriter, q *Request, out any) {
	s.partingHeader(w, q)
	switch v := out.(type) {
	case nil:
		writeJSON(w, http.StatusOK, emptyJSON)
	case []byte:
		w.Header()["Content-Type"] = contentRaw
		_, _ = w.Write(v) // a peer that left needs no answer
	case MapPull:
		w.Header()["Content-Type"] = contentJSON
		_ = writePull(w, &v) // a peer that left needs no answer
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

// partingHeader makes http close a revoked connection after the answer, if it
// stayed open only for that.
func (s *Server) partingHeader(w http.ResponseWriter, q *Request) {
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
	s.partingHeader(w, q)
	writeRefusal(w, body.Code.HTTPStatus(), body)
}

func (s *Server) notFound(w http.ResponseWriter, r *http.Request) {
	s.refuseUnknownPath(w, r, http.StatusNotFound)
}

// refuseVerb lists the verbs that the path supports, as RFC 9110 §15.5.6 requires.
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
