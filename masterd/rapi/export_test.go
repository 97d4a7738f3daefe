package rapi

import (
	"maps"
	"reflect"
	"slices"
	"testing"
	"time"

	"golang.org/x/crypto/bcrypt"

	"rolekey/cluster"
	"rolekey/internal/input/rapiusers"
	"rolekey/masterd/ops"
)

// FastHashes makes passwords cheap for a test, and weak.
func FastHashes(t *testing.T) {
	old := rapiusers.HashCost
	rapiusers.HashCost = bcrypt.MinCost
	t.Cleanup(func() { rapiusers.HashCost = old })
}

// Route is one path and what it needs.
type Route struct {
	Verb, Path string
	Needs      cluster.Permission
	Op         ops.Info
}

// Routes lists everything that is served.
func Routes(b Backend) []Route {
	var out []Route
	for _, r := range (&api{b: b, now: time.Now}).listRoutes() {
		out = append(out, Route{r.verb, r.path, r.op.Permission, r.op})
	}
	return out
}

// PublicPaths lists what is served without a login.
func PublicPaths(b Backend) []string {
	return slices.Sorted(maps.Keys((&api{b: b, now: time.Now}).publicRoutes()))
}

// IsOn reads the value of a flag.
var IsOn = isOn

// The types of answers that package wire does not have.
var (
	UnknownJobType = reflect.TypeFor[unknownJob]()
	JobLinkType    = reflect.TypeFor[link[int64]]()
	NodeLinkType   = reflect.TypeFor[link[cluster.Name]]()
)
