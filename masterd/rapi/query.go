package rapi

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/gorilla/mux"

	"rolekey/masterd/query"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

// maxFields is the largest number of fields in a query.
const maxFields = 256

// resource is a kind of object that can be queried.
type resource struct {
	fields func(names []string) []wire.Field // describes the named fields, or all fields if names is empty
	query  func(a *api, r *http.Request, s *state.State, q wire.Query, f *query.Filter) (wire.QueryAnswer, error)
}

var resources = map[string]resource{
	"node": resourceOf(query.Nodes, func(a *api, _ *http.Request, s *state.State) []wire.Node {
		var list []wire.Node
		confirmed := a.mapNodeStatus()
		h := a.b.AssessNodes(s)
		for _, n := range s.SortedNodes() {
			list = append(list, nodeObject(s, n, confirmed[n.UUID], h))
		}
		return list
	}),
	"job": resourceOf(query.Jobs, func(_ *api, r *http.Request, s *state.State) []wire.JobHead { return listJobHeads(r, s) }),
}

// foreign lists Ganeti's resources that Rolekey does not have.
var foreign = map[string]bool{
	"cluster": true, "instance": true, "group": true, "os": true, "export": true, "network": true, "filter": true, "lock": true, "extstorage": true,
}

func resourceOf[T any](t *query.Table[T], rows func(*api, *http.Request, *state.State) []T) resource {
	fields := func(names []string) []wire.Field {
		if len(names) == 0 {
			names = t.Names()
		}

		list := []wire.Field{}
		for _, name := range names {
			f, known := t.Find(name)
			kind := f.Kind.Wire()
			if !known {
				kind = "unknown"
			}
			list = append(list, wire.Field{Name: f.Name, Title: f.Title, Kind: kind, Doc: f.Doc})
		}
		return list
	}

	ask := func(a *api, r *http.Request, s *state.State, q wire.Query, f *query.Filter) (wire.QueryAnswer, error) {
		out := wire.QueryAnswer{Fields: fields(q.Fields), Data: [][]wire.QueryCell{}}
		if err := t.Check(f); err != nil {
			return out, badRequest(err.Error())
		}
		for _, row := range t.Select(rows(a, r, s), f) {
			out.Data = append(out.Data, makeCells(t, q.Fields, row))
		}
		return out, nil
	}

	return resource{fields, ask}
}

func makeCells[T any](t *query.Table[T], names []string, row T) []wire.QueryCell {
	list := make([]wire.QueryCell, 0, len(names))
	for _, name := range names {
		f, _ := t.Find(name)
		c := f.Cell(row)

		cell := wire.QueryCell{int(c.Status), c.Value}
		if c.Status == query.StatusNormal && f.Wire != nil {
			cell[1] = f.Wire(row)
		}
		if c.Status != query.StatusNormal {
			cell[1] = nil
		}
		list = append(list, cell)
	}
	return list
}

// resourceNamed returns the name and definition of the resource in the request's path, such as "node"
// or "job".
func resourceNamed(r *http.Request) (string, resource, error) {
	what := mux.Vars(r)["what"]
	found, ok := resources[what]
	switch {
	case ok:
		return what, found, nil
	case foreign[what]:
		return "", found, notServed("queries about " + what)
	}
	return "", found, badRequest(fmt.Sprintf("Invalid value for resource name: '%.64s'", what))
}

func (a *api) runQuery(r *http.Request) (any, error) {
	what, found, err := resourceNamed(r)
	if err != nil {
		return nil, err
	}

	q := wire.Query{What: what}
	if r.Method == http.MethodPut {
		if err := decodeBody(r, &q); err != nil {
			return nil, err
		}
		q.What = what
	}

	if len(q.Fields) == 0 {
		q.Fields = parseURLFields(r)
	}
	if len(q.Fields) == 0 {
		return nil, badRequest("Required parameter 'fields' is missing")
	}
	if len(q.Fields) > maxFields {
		return nil, badRequest(fmt.Sprintf("More than %d fields", maxFields))
	}

	f, err := filterOf(q)
	if err != nil {
		return nil, err
	}
	s, err := a.b.State()
	if err != nil {
		return nil, err
	}
	return found.query(a, r, s, q, f)
}

// parseURLFields returns the comma-separated names in the URL's "fields" parameter. As in Ganeti,
// spaces around a name are allowed.
func parseURLFields(r *http.Request) (names []string) {
	list := r.URL.Query().Get("fields")
	if list == "" {
		return nil
	}

	for name := range strings.SplitSeq(list, ",") {
		names = append(names, strings.TrimSpace(name))
	}
	return names
}

// filterOf parses the filter of q, and returns nil if there is none. It checks both QFilter and Filter,
// because Ganeti's client sends the filter under both names.
func filterOf(q wire.Query) (*query.Filter, error) {
	text := q.QFilter
	if isAbsent(text) {
		text = q.Filter
	}
	if isAbsent(text) {
		return nil, nil
	}

	f, err := query.ParseWire(text)
	if wrong, ok := errors.AsType[*query.WireError](err); ok {
		return nil, badRequest("Invalid filter: " + wrong.Error())
	}
	return f, err
}

func isAbsent(text json.RawMessage) bool { return len(text) == 0 || bytes.Equal(text, []byte("null")) }

func (a *api) listQueryFields(r *http.Request) (any, error) {
	_, found, err := resourceNamed(r)
	if err != nil {
		return nil, err
	}
	names := parseURLFields(r) // an empty list selects all fields
	if len(names) > maxFields {
		return nil, badRequest(fmt.Sprintf("More than %d fields", maxFields))
	}
	return wire.QueryFields{Fields: found.fields(names)}, nil
}

// notServed returns the error for a feature of Ganeti that Rolekey does not have.
func notServed(what string) error {
	return &statusError{http.StatusNotImplemented, "Rolekey has no instances, groups, storage or networks, and so no " + what}
}

func foreignResource(r *http.Request) (any, error) { return nil, notServed(r.URL.Path) }
