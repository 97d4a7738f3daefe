package cli

import (
	"errors"
	"fmt"
	"slices"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/tools/internal/apiclient"
)

// anyPerson stands for a name that the command does not know.
const anyPerson = "NAME"

// addAdvice adds a text that is printed after the command's error.
func (a *app) addAdvice(format string, args ...any) {
	a.advice = append(a.advice, fmt.Sprintf(format, args...))
}

// printAdvice says what the failure of a command leaves open, and how to close it.
func (a *app) printAdvice(err error) {
	for _, text := range a.advice {
		fmt.Fprintln(a.err, text)
	}
	if len(a.deniable) == 0 || !mayLackMaster(err) {
		return
	}
	fmt.Fprintln(a.err, "hint: while there is no master, this makes a node refuse all SSH keys of a person; run it as root on each node, the master candidates first:")
	for _, name := range a.deniable {
		if candmap.CheckPersonName(name) != nil {
			name = anyPerson
		}
		fmt.Fprintf(a.err, "  noded deny %s\n", name)
	}
}

// mayLackMaster reports whether a command may have failed because the cluster has no master. A node
// that is not a candidate cannot tell: it names the last master that it knows.
func mayLackMaster(err error) bool {
	code := cluster.CodeOf(err)
	return slices.Contains([]cluster.Code{cluster.CodeNoQuorum, cluster.CodeNotMaster, cluster.CodeUnavailable, cluster.CodeLocked}, code) ||
		findExitCode(err) == ExitNoQuorum || isUnanswered(err) && !errors.As(err, new(*apiclient.TunnelError))
}

// mayNarrowSSH reports whether the flags of admin modify can take SSH access away.
func (f *accessFlags) mayNarrowSSH() bool {
	return len(f.keys)+len(f.removeKeys) > 0 || f.isScope() ||
		len(f.from) > 0 && f.from[0] != "anywhere" || f.until != "" && f.until != "never"
}
