package rapi

import (
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/masterd/redact"
	"rolekey/masterd/state"
	"rolekey/masterd/statuspage"
	"rolekey/rpc"
)

// statusPage returns the handler that serves the web status page to callers with read permission.
func (a *api) statusPage(g *gate) http.Handler {
	page := statuspage.New(statuspage.NewFeed((&pageSource{api: a}).collectFacts), func(r *http.Request) cluster.Permission { return getCaller(r).Permission })
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		id := rpc.RequestID(r.Header)
		w.Header().Set(rpc.RequestIDHeader, id)
		statuspage.Protect(w.Header())

		serve, needs := page.ServeHTTP, cluster.PermissionRead
		if r.URL.Path == pageRootAccess && r.Method == http.MethodGet {
			serve, needs = a.serveRootAccess, cluster.PermissionAdmin
		}

		r, err := authorizeRequest(r, g.identify, needs)
		if err == nil && !statuspage.Wanted(r) {
			err = errCrossSite
		}

		switch {
		case err == nil:
			serve(w, r)
		case !serveUnavailable(w, r, err):
			if !isLoginPrompt(r, err) {
				g.auditRequest(r, id, err)
			}
			g.refusePage(w, r, err)
		}
	})
}

// pageRootAccess is the path from which the status page fetches who has root access to a node. It lies
// under the page's own path, because browsers automatically resend the page's login credentials only
// for such paths.
const pageRootAccess = statuspage.Prefix + "root-access"

// serveRootAccess responds to the status page's query for who has root access to a node.
func (a *api) serveRootAccess(w http.ResponseWriter, r *http.Request) {
	out, err := a.describeRootAccess(r.URL.Query().Get("node"))
	if err != nil {
		body := errorBody(err)
		writeJSON(w, body.Code, body)
		return
	}

	if s, err := a.b.State(); err != nil || s.Ganeti != nil { // beside Ganeti, the short names are Ganeti's
		for i, e := range out.Entries {
			out.Entries[i].Remedy = finding.ExpandCommandNames(e.Remedy)
		}
	}
	writeJSON(w, http.StatusOK, out)
}

// serveUnavailable serves an error page if err means that this candidate does not know the cluster's
// current state, and reports whether it did. It returns false for other errors, and for requests that
// fetch data rather than a page.
func serveUnavailable(w http.ResponseWriter, r *http.Request, err error) bool {
	code := cluster.CodeOf(err)
	unknown := code == cluster.CodeNoQuorum || code == cluster.CodeUnavailable || code == cluster.CodeMapStale
	return unknown && statuspage.Wanted(r) && statuspage.ServeUnavailable(w, r, statuspage.Trouble{Message: err.Error(), Hint: cluster.HintOf(err)})
}

// isLoginPrompt reports whether a request was refused because it has no login at all. Each
// browser sends such a request before it asks for the password.
func isLoginPrompt(r *http.Request, err error) bool {
	return errors.Is(err, errUnauthorized) && r.Header.Get("Authorization") == "" && (r.TLS == nil || len(r.TLS.PeerCertificates) == 0)
}

// refusePage writes an error response to a request for the status page. A 401 response to the page's
// script omits the WWW-Authenticate header, so that the browser does not prompt for a password again
// and again. The script displays the problem instead.
func (g *gate) refusePage(w http.ResponseWriter, r *http.Request, err error) {
	if body := errorBody(err); body.Code == http.StatusUnauthorized && r.Header.Get("Sec-Fetch-Dest") == "empty" {
		writeJSON(w, body.Code, body)
		return
	}
	g.writeRefusal(w, r, err, redact.Details{})
}

// The status page receives at most pageConnections SSH connections and pageEvents lines of the audit
// log. The log is read at most once per auditEvery.
const (
	pageConnections = 50
	pageEvents      = 200 // most of these lines record routine work, which the page does not show
	auditEvery      = 2 * time.Second
)

// pageSource collects the data for the status page, without contacting any node. It needs no lock,
// because statuspage.Feed never calls it concurrently.
type pageSource struct {
	*api
	events []json.RawMessage
	read   time.Time
}

func (p *pageSource) collectFacts() (*statuspage.Facts, error) {
	s, err := p.b.State()
	if err != nil {
		return nil, err
	}

	h := p.b.AssessHealth(s)
	f := &statuspage.Facts{
		State:       s,
		Self:        p.b.Self(),
		Now:         p.now(),
		Health:      h,
		Leases:      map[cluster.NodeID]time.Time{},
		Audit:       p.readAuditTail(),
		Connections: p.listConnections(s),
	}

	for _, n := range p.b.Nodes() {
		f.Leases[n.Node] = n.LeaseUntil
	}
	return f, nil
}

// listConnections returns up to pageConnections of root's SSH connections, as the nodes last reported
// them. It returns nil if this candidate does not have these reports.
func (p *pageSource) listConnections(s *state.State) *statuspage.Connections {
	all, oldest, ok := p.b.RecallSessions(s)
	if !ok {
		return nil
	}

	out := &statuspage.Connections{List: []statuspage.Connection{}, Unknown: []cluster.Name{}, More: max(0, len(all.Sessions)-pageConnections), AsOf: oldest.UTC()}
	for _, c := range all.Sessions[:len(all.Sessions)-out.More] {
		out.List = append(out.List, statuspage.Connection{Node: c.Node, Who: c.DescribeOwner(), From: c.DescribeOrigin(), Since: c.Since})
	}

	for _, problem := range all.Problems {
		out.Unknown = append(out.Unknown, problem.Node)
	}
	out.Unknown = slices.Compact(out.Unknown)
	return out
}

// readAuditTail returns the last lines of the audit log, cached for auditEvery. The result is empty if
// the log cannot be read.
func (p *pageSource) readAuditTail() []json.RawMessage {
	if time.Since(p.read) < auditEvery {
		return p.events
	}
	p.read = time.Now()
	p.events, _, _ = p.b.Audit(pageEvents, time.Time{}) // an error leaves the list empty
	return p.events
}
