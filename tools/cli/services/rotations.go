package services

import (
	"maps"
	"slices"
	"strings"

	"rolekey/internal/grants"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/cli/core"
	"rolekey/tools/console"
)

// maxListedServices is the maximum number of services that "grants status" lists as holding up one CA
// rotation.
const maxListedServices = 20

// printAuthorities prints the renewal mode of each service CA, and any rotations in progress. The
// renewal modes are shown only on a terminal.
func printAuthorities(a *core.App, list []wire.AuthorityStatus) {
	names := map[grants.RenewMode][]string{}
	for _, s := range list {
		names[s.Renew] = append(names[s.Renew], s.Name)
	}
	for _, mode := range slices.Sorted(maps.Keys(names)) {
		a.PrintNote("Authorities with renew = %q: %s", mode, strings.Join(names[mode], ", "))
	}
	for _, s := range list {
		if s.Rotation != nil {
			printRotation(a, *s.Rotation)
		}
	}
}

func printRotation(a *core.App, r grants.Rotation) {
	awaited := r.Awaited
	r.Awaited = nil
	a.PrintWarning("Since %s, %s.", console.FormatTime(r.Since), r.DescribeWait())

	for _, service := range awaited[:min(len(awaited), maxListedServices)] {
		a.PrintWarning("  awaited: %s", service.String())
	}
	if more := len(awaited) - maxListedServices; more > 0 {
		a.PrintWarning("  awaited: %d more, which --json lists", more)
	}

	if r.Exposed {
		a.PrintWarning("  Somebody who is no master candidate may know the key of a root that services accept.")
	}
	a.PrintWarning("  What to do: %s", r.DescribeRemedy())
}

// checkRotations returns an error if the rotation of a service CA is overdue or is pending after a
// recovery. "gnt-cluster verify" reports the same cases as errors.
func checkRotations(list []wire.AuthorityStatus) error {
	var names []string
	for _, s := range list {
		if s.Overdue || (s.Rotation != nil && s.Rotation.Recovered) {
			names = append(names, s.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	return &console.ExitError{Code: console.ExitFailed, Text: "The rotation of these authorities must not wait any longer: " + strings.Join(names, ", ")}
}
