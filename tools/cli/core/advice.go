package core

import (
	"errors"
	"fmt"
	"slices"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/tools/client"
	"rolekey/tools/console"
)

// AnyPerson is the placeholder that is printed in a suggested command when the person's name is not
// known.
const AnyPerson = "NAME"

// AddAdvice adds a text that is printed after the command's error.
func (a *App) AddAdvice(format string, args ...any) {
	a.advice = append(a.advice, fmt.Sprintf(format, args...))
}

// printAdvice prints the texts from AddAdvice after a command has failed. A command that revokes a
// person's SSH access may have failed because there is no master. printAdvice then also explains how to
// block that person on each node with "noded deny".
func (a *App) printAdvice(err error) {
	for _, text := range a.advice {
		fmt.Fprintln(a.Err, text)
	}

	if len(a.Deniable) == 0 || !MayLackMaster(err) {
		return
	}

	fmt.Fprintln(a.Err, "hint: while the cluster can make no changes, this makes a node refuse all SSH keys of a person; "+
		"run it as root on each node, the master candidates first:")
	for _, name := range a.Deniable {
		if candmap.CheckPersonName(name) != nil {
			name = AnyPerson
		}
		fmt.Fprintf(a.Err, "  noded deny %s\n", name)
	}
}

// MayLackMaster reports whether a command may have failed because the cluster has no master. This
// includes "not master" errors: a node that is not a candidate cannot tell whether there is a master,
// and just refers to the last known master.
func MayLackMaster(err error) bool {
	code := cluster.CodeOf(err)
	return slices.Contains([]cluster.Code{cluster.CodeNoQuorum, cluster.CodeNotMaster, cluster.CodeUnavailable, cluster.CodeLocked}, code) ||
		FindExitCode(err) == console.ExitNoQuorum || (IsUnanswered(err) && !errors.As(err, new(*client.TunnelError)))
}
