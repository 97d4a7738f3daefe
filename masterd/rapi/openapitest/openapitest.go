// Package openapitest validates requests and responses of the remote API (RAPI) against its OpenAPI
// specification, openapi.yaml. A Checker may be used concurrently.
package openapitest

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/getkin/kin-openapi/openapi3filter"
	"github.com/getkin/kin-openapi/routers"
	"github.com/getkin/kin-openapi/routers/gorillamux"

	"rolekey/masterd/rapi"
)

// Checker validates HTTP requests and responses against the parsed openapi.yaml.
type Checker struct {
	Doc    *openapi3.T
	router routers.Router
}

// New loads openapi.yaml, checks that it is a valid OpenAPI document, and returns a Checker for it. All
// calls return the same result.
var New = sync.OnceValues(func() (*Checker, error) {
	doc, err := openapi3.NewLoader().LoadFromData(rapi.OpenAPI)
	if err != nil {
		return nil, fmt.Errorf("read openapi.yaml: %w", err)
	}
	if err := doc.Validate(context.Background()); err != nil {
		return nil, fmt.Errorf("check openapi.yaml: %w", err)
	}
	router, err := gorillamux.NewRouter(doc)
	if err != nil {
		return nil, fmt.Errorf("check the paths of openapi.yaml: %w", err)
	}
	return &Checker{doc, router}, nil
})

// Operations returns all operations in the specification as sorted strings of the form "METHOD PATH".
func (c *Checker) Operations() []string {
	var out []string
	for path, item := range c.Doc.Paths.Map() {
		for verb := range item.Operations() {
			out = append(out, verb+" "+path)
		}
	}
	slices.Sort(out)
	return out
}

// Operation returns the specification's operation that matches r, as "METHOD PATH", or "" if none
// matches.
func (c *Checker) Operation(r *http.Request) string {
	route, _, err := c.router.FindRoute(r)
	if err != nil {
		return ""
	}
	return route.Method + " " + route.Path
}

// Check validates the response to r against the specification. If status is 200, it also validates the
// request. body and answer are the bodies of the request and the response. If the specification has no
// route for r, the response must be an error.
func (c *Checker) Check(r *http.Request, body []byte, status int, header http.Header, answer []byte) error {
	route, params, err := c.router.FindRoute(r)
	if err != nil {
		return c.checkRefusal(status, answer, err)
	}

	r = r.Clone(r.Context())
	r.Body = io.NopCloser(bytes.NewReader(body))
	options := &openapi3filter.Options{AuthenticationFunc: openapi3filter.NoopAuthenticationFunc, IncludeResponseStatus: true, MultiError: true}
	options.WithCustomSchemaErrorFunc(func(e *openapi3.SchemaError) string { return fmt.Sprintf("%v: %s", e.JSONPointer(), e.Reason) })

	asked := &openapi3filter.RequestValidationInput{Request: r, PathParams: params, Route: route, Options: options}
	if status == http.StatusOK {
		err = openapi3filter.ValidateRequest(r.Context(), asked)
	}

	told := &openapi3filter.ResponseValidationInput{
		RequestValidationInput: asked, Status: status, Header: header, Options: options, Body: io.NopCloser(bytes.NewReader(answer)),
	}
	return errors.Join(err, openapi3filter.ValidateResponse(r.Context(), told))
}

// checkRefusal checks the response to a request that matches no route of the specification. The
// response must have an error status and a well-formed error body. The parameter why is the error
// from the route lookup.
func (c *Checker) checkRefusal(status int, answer []byte, why error) error {
	if status < 400 {
		return fmt.Errorf("the document does not have it (%w), and the answer is %d", why, status)
	}
	var body any
	if err := json.Unmarshal(answer, &body); err != nil {
		return fmt.Errorf("read the refusal: %w", err)
	}
	return c.Doc.Components.Schemas["Error"].Value.VisitJSON(body)
}
