package rapi

import (
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"rolekey/masterd/rapi/wire"
)

// The query parameters of changes that are not flags. Each may be given several times.
var (
	paramTag       = parameter{"tag"}
	paramNoPromote = parameter{"no-promote"}
)

// commonParameters are accepted with every request. The reason goes to the job and the audit log, and
// flagLock has no effect.
var commonParameters = slices.Concat(parameter{wire.ReasonParameter}, flagLock)

// input declares the parts of a request that a route's handler uses. A request with any other part is
// refused, because the change would not be the one that the caller asked for.
type input struct {
	query   []parameter
	hasBody bool
}

// anyInput is the input of a route that changes nothing. Such a route ignores what it does not use, as
// in Ganeti.
var anyInput *input

// withBody declares the input of a route that uses a body and the given query parameters.
func withBody(query ...parameter) *input { return &input{query: query, hasBody: true} }

// withoutBody declares the input of a route that uses only the given query parameters.
func withoutBody(query ...parameter) *input { return &input{query: query} }

// asJob adds the query parameters that submitJob evaluates for every job.
func (in *input) asJob() *input {
	return &input{query: append(slices.Clone(in.query), flagDryRun, flagIgnoreHooks), hasBody: in.hasBody}
}

// checkRequest returns an error if the query of r or the given body has a part that the route does not use.
func (in *input) checkRequest(r *http.Request, body []byte) error {
	if in == anyInput {
		return nil
	}

	q := r.URL.Query()
	for _, flag := range queryFlags {
		if err := checkUnambiguous(q, flag); err != nil {
			return err
		}
	}

	// Every route can do what dry-run=0 asks for.
	accepted := slices.Concat(slices.Concat(in.query...), commonParameters)
	if !hasFlag(r, flagDryRun) {
		accepted = append(accepted, flagDryRun...)
	}
	for _, name := range slices.Sorted(maps.Keys(q)) {
		if !slices.Contains(accepted, name) {
			return in.refuseParameter(name)
		}
	}

	if !in.hasBody && !isBlank(body) {
		return hintedError{badRequest("This request takes no body"), in.describeQuery()}
	}
	return nil
}

// checkUnambiguous returns an error if q has the flag without a value, or both turns it on and off.
func checkUnambiguous(q url.Values, flag parameter) error {
	var settings []bool
	for _, value := range flag.listValues(q) {
		if value == "" {
			return refuseFlagValue(flag[0])
		}
		on, _ := isOn(value)
		settings = append(settings, on)
	}

	if len(slices.Compact(settings)) > 1 {
		return badRequest(fmt.Sprintf("The query has different values for the '%s' parameter", flag[0]))
	}
	return nil
}

// refuseParameter returns the error for a query parameter that the route does not use.
func (in *input) refuseParameter(name string) error {
	if slices.Contains(flagDryRun, name) {
		return badRequest("This request has no dry run; nothing was changed")
	}
	return hintedError{badRequest(fmt.Sprintf("Unknown parameter '%.64s' in the query", name)), in.describeQuery()}
}

// describeQuery returns a hint that lists the route's query parameters.
func (in *input) describeQuery() string {
	if len(in.query) == 0 {
		return "this request takes no query parameters"
	}

	var names []string
	for _, p := range in.query {
		names = append(names, p[0])
	}
	return "this request takes these query parameters: " + strings.Join(names, ", ")
}
