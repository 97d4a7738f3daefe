package rapi

import (
	_ "embed"
	"net/http"
	"sync"
)

// OpenAPI is the OpenAPI description, in YAML, of everything that this package serves.
//
//go:embed openapi.yaml
var OpenAPI []byte

var preparedOpenAPI = sync.OnceValue(func() prepared {
	p := prepareText(OpenAPI)
	p.contentType = "application/yaml"
	return p
})

func openAPI(*http.Request) (any, error) { return preparedOpenAPI(), nil }
