package cli

import (
	"strings"

	"rolekey/internal/grants"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/internal/output"
)

// rotationHelp ends the help of each command that can take the candidate role away.
const rotationHelp = `

A former candidate knows the keys of the authorities for services, so the master replaces
their roots. The command does not wait for that. It names each authority, the services
that the rotation waits for, and the command that continues it; so does gnt-cluster grants
status. An authority with clients outside the cluster needs renew = "manual".`

// mostAwaited is the number of services that the status shows for one rotation.
const mostAwaited = 20

// printAuthorities says how each authority is renewed. Scripts get only the rotations.
func (a *app) printAuthorities(list []wire.AuthorityStatus) {
	for _, s := range list {
		a.printNote("Authority %s has renew = %q.", s.Name, s.Renew)
		if s.Rotation != nil {
			a.printRotation(*s.Rotation)
		}
	}
}

func (a *app) printRotation(r grants.Rotation) {
	awaited := r.Awaited
	r.Awaited = nil
	a.printWarning("Since %s, %s.", output.FormatTime(r.Since), r.DescribeWait())
	for _, service := range awaited[:min(len(awaited), mostAwaited)] {
		a.printWarning("  awaited: %s", service.String())
	}
	if more := len(awaited) - mostAwaited; more > 0 {
		a.printWarning("  awaited: %d more, which --json lists", more)
	}
	if r.Exposed {
		a.printWarning("  Somebody who is no master candidate may know the key of a root that services accept.")
	}
	a.printWarning("  What to do: %s", r.DescribeRemedy())
}

// checkRotations returns an error if a rotation is an error in verify.
func checkRotations(list []wire.AuthorityStatus) error {
	var names []string
	for _, s := range list {
		if s.Overdue || s.Rotation != nil && s.Rotation.Recovered {
			names = append(names, s.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	return &exitError{ExitFailed, "The rotation of these authorities must not wait any longer: " + strings.Join(names, ", ")}
}
