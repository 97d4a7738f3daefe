package main

import (
	"maps"
	"os"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
)

type operation struct {
	Summary    string `yaml:"summary"`
	Permission string `yaml:"x-permission"`
}

type resource struct{ Get, Put, Post, Patch, Delete *operation }

func buildRoutes() *page {
	p := startReference("routes", "Routes of the remote API", `Each route is listed with the permission that
the caller needs. Routes marked as local socket only are refused over the network; root on the master
uses them through commands such as gnt-cluster. For authentication and examples, see docs/rapi.rst.`)
	p.addBlock("Parameters and responses are specified in `openapi.yaml <../openapi.yaml>`__.")

	var api struct{ Paths map[string]resource }
	text, err := os.ReadFile("masterd/rapi/openapi.yaml")
	if err == nil {
		err = yaml.Unmarshal(text, &api)
	}
	if err != nil {
		p.reportDefect(err.Error())
	}

	methods := strings.Fields("GET PUT POST PATCH DELETE")
	for _, path := range slices.Sorted(maps.Keys(api.Paths)) {
		r := api.Paths[path]
		for i, op := range []*operation{r.Get, r.Put, r.Post, r.Patch, r.Delete} {
			if op != nil {
				p.addDefinition(entry{methods[i] + " " + path, makeSentence(op.Summary)}, op.Permission)
			}
		}
	}
	return p
}
