package rapi

import (
	"fmt"
	"net/http"
	"time"

	"github.com/gorilla/mux"

	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/masterd/ops"
	"rolekey/masterd/statuspage"
)

// api holds the backend and the caches that the request handlers share.
type api struct {
	b     Backend
	now   func() time.Time
	list  nodeList
	proof ops.ProofKey
	crls  publicLists
}

// New returns the API's handler for masterd's root-only socket.
func New(b Backend, now func() time.Time) http.Handler {
	a := &api{b: b, now: now, proof: ops.NewProofKey()}
	return buildRouter(a, a.identifyRootOrSync, func(audit.Event) {})
}

// NewRemote returns the API's handler for requests from the network. It calls identify to authenticate
// each request. It calls record with an audit event for each request that was refused, failed, or may
// have changed something.
func NewRemote(b Backend, now func() time.Time, identify func(*http.Request) (Caller, error), record func(audit.Event)) http.Handler {
	return buildRouter(&api{b: b, now: now, proof: ops.NewProofKey()}, identify, record)
}

func buildRouter(a *api, identify func(*http.Request) (Caller, error), record func(audit.Event)) http.Handler {
	r := mux.NewRouter().SkipClean(true)
	gate := &gate{b: a.b, identify: identify, record: record}

	// Require a login for unknown paths and methods too, so that anonymous callers cannot find out
	// which paths exist.
	r.NotFoundHandler = gate.protectHandler(cluster.PermissionRead, handler(func(*http.Request) (any, error) { return nil, errNotFound }))
	r.MethodNotAllowedHandler = gate.protectHandler(cluster.PermissionRead, handler(refuseMethod))

	for _, route := range a.listRoutes() {
		r.Handle(route.path, gate.protectHandler(route.op.Permission, route.serveRequest)).Methods(route.verb)
	}
	for path, h := range a.publicRoutes() {
		r.Handle(path, h).Methods(http.MethodGet)
	}

	r.Handle("/ui", http.RedirectHandler(statuspage.Prefix, http.StatusPermanentRedirect)).Methods(http.MethodGet)
	r.PathPrefix(statuspage.Prefix).Handler(a.statusPage(gate)).Methods(http.MethodGet)

	for _, path := range unsupportedPaths {
		r.Handle(path, gate.protectHandler(cluster.PermissionRead, foreignResource))
	}
	return r
}

// unsupportedPaths lists the paths of Ganeti features that Rolekey does not have. They are answered with 501 Not
// Implemented.
var unsupportedPaths = []string{
	"/2/instances", "/2/instances/{rest:.*}", "/2/instances-multi-alloc", "/2/groups", "/2/groups/{rest:.*}", "/2/networks", "/2/networks/{rest:.*}",
	"/2/os", "/2/filters", "/2/filters/{rest:.*}", "/2/nodes/{node}/{what:powercycle|evacuate|migrate|storage}", "/2/nodes/{node}/storage/{rest:.*}",
}

// features is the response to GET /2/features. Besides Rolekey's own features, it lists some of
// Ganeti's, because Ganeti's client checks for them before sending certain requests. Rolekey does not
// serve those requests, though.
var features = []string{
	"node-migrate-reqv1", "instance-create-reqv1", "instance-reinstall-reqv1", "node-evac-res1",
	"rolekey-admissions", "rolekey-node-remove", "rolekey-node-rename", "rolekey-node-state", "rolekey-map", "rolekey-verify",
	"rolekey-failover", "rolekey-job-archive", "rolekey-queue", "rolekey-audit", "rolekey-renew",
	"rolekey-openapi", "rolekey-ssh-hosts", "rolekey-root-keys", "rolekey-grants", "rolekey-audit-search",
}

func answerNull(*http.Request) (any, error) { return nil, nil }

func refuseMethod(r *http.Request) (any, error) {
	return nil, &statusError{
		http.StatusNotImplemented, fmt.Sprintf("Method %s is unsupported for path %s", r.Method, r.URL.Path),
	}
}

// handler handles one API request and returns the value to encode as the response, which may be nil.
type handler func(r *http.Request) (any, error)
