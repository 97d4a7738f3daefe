package rapi

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/gorilla/mux"

	"rolekey/cluster"
	"rolekey/internal/audit"
	"rolekey/masterd/internal/ops/directops"
	"rolekey/masterd/ui"
)

// maxBody is the largest body of a request, in bytes.
const maxBody = 64 << 10

// bodyLimit returns the largest body of this request. Only root on this machine sends grants,
// the list of administrators, and the record of Ganeti.
func bodyLimit(r *http.Request) int64 {
	if getCaller(r).Local && strings.HasPrefix(r.URL.Path, "/2/grants") {
		return maxGrantsBody
	}
	if getCaller(r).Local && r.URL.Path == teamPath {
		return maxTeamBody
	}
	if c := getCaller(r); (c.Local || c.isGanetiSync()) && strings.HasPrefix(r.URL.Path, ganetiPath) {
		return maxGanetiBody
	}
	return maxBody
}

// api answers requests.
type api struct {
	b     Backend
	now   func() time.Time
	list  nodeList
	proof directops.ProofKey
	crls  publicLists
}

// New returns the handler of all paths for the root-only socket.
func New(b Backend, now func() time.Time) http.Handler {
	a := &api{b: b, now: now, proof: directops.NewProofKey()}
	return buildRouter(a, a.identifyRootOrSync, func(audit.Event) {})
}

// NewRemote returns the handler for the network. It calls identify to learn who sent a
// request, and record for the audit log's events: refused and failed requests, and those
// that may have changed something.
func NewRemote(b Backend, now func() time.Time, identify func(*http.Request) (Caller, error), record func(audit.Event)) http.Handler {
	return buildRouter(&api{b: b, now: now, proof: directops.NewProofKey()}, identify, record)
}

func buildRouter(a *api, identify func(*http.Request) (Caller, error), record func(audit.Event)) http.Handler {
	r := mux.NewRouter().SkipClean(true)
	gate := &gate{b: a.b, identify: identify, record: record}
	// Only callers with a login may learn which paths exist.
	r.NotFoundHandler = gate.protectHandler(cluster.PermissionRead, handler(func(*http.Request) (any, error) { return nil, errNotFound }))
	r.MethodNotAllowedHandler = gate.protectHandler(cluster.PermissionRead, handler(refuseMethod))
	for _, route := range a.listRoutes() {
		r.Handle(route.path, gate.protectHandler(route.op.Permission, route.serveRequest)).Methods(route.verb)
	}
	for path, h := range a.publicRoutes() {
		r.Handle(path, h).Methods(http.MethodGet)
	}
	r.Handle("/ui", http.RedirectHandler(ui.Prefix, http.StatusPermanentRedirect)).Methods(http.MethodGet)
	r.PathPrefix(ui.Prefix).Handler(a.statusPage(gate)).Methods(http.MethodGet)
	for _, path := range notOurs {
		r.Handle(path, gate.protectHandler(cluster.PermissionRead, foreignResource))
	}
	return r
}

// notOurs lists Ganeti's paths for what Rolekey does not have.
var notOurs = []string{
	"/2/instances", "/2/instances/{rest:.*}", "/2/instances-multi-alloc", "/2/groups", "/2/groups/{rest:.*}", "/2/networks", "/2/networks/{rest:.*}",
	"/2/os", "/2/filters", "/2/filters/{rest:.*}", "/2/nodes/{node}/{what:powercycle|evacuate|migrate|storage}", "/2/nodes/{node}/storage/{rest:.*}",
}

// features lists Ganeti's names of features, which its client looks for before it sends
// requests that Rolekey does not serve, and the names of Rolekey's own features.
var features = []string{
	"node-migrate-reqv1", "instance-create-reqv1", "instance-reinstall-reqv1", "node-evac-res1",
	"rolekey-admissions", "rolekey-node-remove", "rolekey-node-rename", "rolekey-node-state", "rolekey-map", "rolekey-verify",
	"rolekey-failover", "rolekey-job-archive", "rolekey-queue", "rolekey-audit", "rolekey-renew",
	"rolekey-openapi", "rolekey-ssh-hosts", "rolekey-root-keys", "rolekey-grants",
}

func answerNull(*http.Request) (any, error) { return nil, nil }

func refuseMethod(r *http.Request) (any, error) {
	return nil, &statusError{
		http.StatusNotImplemented, fmt.Sprintf("Method %s is unsupported for path %s", r.Method, r.URL.Path),
	}
}

// handler answers a request with an object, which may be nil.
type handler func(r *http.Request) (any, error)

// decodeBody reads the body strictly: unknown members, and anything after the value, are
// errors.
func decodeBody(r *http.Request, into any) error {
	text, err := io.ReadAll(r.Body)
	var tooLarge *http.MaxBytesError
	switch {
	case errors.As(err, &tooLarge):
		return &statusError{http.StatusRequestEntityTooLarge, fmt.Sprintf("Request body over %d bytes", tooLarge.Limit)}
	case err != nil:
		return badRequest("Unable to read the request body")
	case !json.Valid(text):
		return errNotJSON
	}
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	if err := d.Decode(into); err != nil {
		return badRequest("Invalid body contents: " + strings.TrimPrefix(err.Error(), "json: "))
	}
	return nil
}
