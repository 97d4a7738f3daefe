package rapi

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strconv"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/internal/task"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/redact"
	"rolekey/rpc"
)

// gate identifies the caller of each request, checks the permission, and writes to the
// audit log.
type gate struct {
	b        Backend
	identify func(*http.Request) (Caller, error)
	record   func(audit.Event)
	origin   http.CrossOriginProtection
}

// protectHandler returns an HTTP handler that runs h for callers who have the needed permission. It
// also checks the request's form, audits the request, and writes h's result or error as the response.
func (g *gate) protectHandler(needed cluster.Permission, h handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		id := rpc.RequestID(r.Header)
		w.Header().Set(rpc.RequestIDHeader, id)
		r = r.WithContext(context.WithValue(cluster.TrackUnsure(r.Context()), requestKey{}, id))
		w.Header().Set(wire.MinLevelHeader, strconv.Itoa(cluster.MinFeatureLevel))
		w.Header().Set("X-Content-Type-Options", "nosniff")

		r, err := authorizeRequest(r, g.identify, needed)
		// Reject cross-origin requests, because a browser attaches a stored password or certificate
		// even to requests that another site's page makes.
		if err == nil && g.origin.Check(r) != nil {
			err = errCrossSite
		}
		if err == nil {
			err = checkQuery(r)
		}

		var out any
		var details redact.Details
		if err == nil {
			err = task.Contain(func() (err error) {
				out, err = h(r)
				if work, isSlow := out.(slowWork); isSlow {
					out, err = g.runSlowWork(w, r, needed, work)
				}
				return err
			})
			details = redact.RevealDetails(r.Context(), err)
		}

		g.auditRequest(r, id, err)
		if err != nil {
			g.writeRefusal(w, r, err, details)
			return
		}

		if r.Method != http.MethodGet {
			writeJSON(w, http.StatusOK, out)
			return
		}

		p, ready := out.(prepared)
		if !ready {
			p, err = prepareAnswer(out)
		}
		if err != nil {
			g.writeRefusal(w, r, err, details)
			return
		}
		p.writeAnswer(w, r)
	})
}

// slowWork is what a handler returns in place of an answer that may take minutes to produce.
type slowWork func() (any, error)

// slowAnswerTime is how long a client may take to read the answer of a slowWork.
const slowAnswerTime = 90 * time.Second

// runSlowWork runs work without the server's time limit for a request. It then checks again that the
// caller has the needed permission, which may have been revoked meanwhile.
func (g *gate) runSlowWork(w http.ResponseWriter, r *http.Request, needed cluster.Permission, work slowWork) (any, error) {
	// Setting a deadline fails only if the connection is closed or has no deadlines.
	control := http.NewResponseController(w)
	_ = control.SetWriteDeadline(time.Time{})
	defer func() { _ = control.SetWriteDeadline(time.Now().Add(slowAnswerTime)) }()

	out, err := work()
	if err == nil {
		_, err = authorizeRequest(r, g.identify, needed)
	}
	return out, err
}

// writeRefusal writes err as the error response to r. The response says whether r may have taken effect
// nevertheless. If the error is that this node is not the master, it includes the master's URL.
func (g *gate) writeRefusal(w http.ResponseWriter, r *http.Request, err error, details redact.Details) {
	body := errorBody(err)
	body.Unsure = body.Unsure || cluster.IsUnsure(r.Context())
	body.Message += escape.Replace(details.Text)
	body.Hint = cmp.Or(details.Hint, body.Hint)
	if body.Reason == cluster.CodeNotMaster {
		body.MasterURL = masterURL(g.b, body.Node)
	}
	writeError(w, body)
	discardBody(w, r)
}

type requestKey struct{}

// requestID returns the ID that identifies r in logs, jobs and the audit log.
func requestID(r *http.Request) string {
	id, _ := r.Context().Value(requestKey{}).(string)
	return id
}

// auditRequest writes r to the audit log if it was refused, failed, or may have changed something.
// Requests for a path or an object that does not exist are not logged.
func (g *gate) auditRequest(r *http.Request, id string, err error) {
	e := audit.Event{
		Act:    audit.RAPICalled,
		Op:     r.Method,
		Target: r.URL.Path,
		Caller: describeCaller(r, id),
	}.Of(err)

	if plain, ok := errors.AsType[*statusError](err); ok {
		e.Outcome = audit.Refused
		e.Code = reasons[plain.status]
	}

	switch e.Outcome {
	case audit.OK:
		if r.Method == http.MethodGet {
			return
		}
	case audit.Refused:
		if e.Code == cluster.CodeNotFound {
			return
		}
	}

	g.record(e)
}
