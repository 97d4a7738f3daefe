package check

import (
	"context"

	"rolekey/internal/selinux"
	"rolekey/rpc"
)

// checkLabels checks that SELinux lets sshd and services use what noded writes.
func checkLabels(ctx context.Context, m *Machine, r *result) {
	if !selinux.Enabled() {
		r.skip("SELinux is not in use")
		return
	}

	var keyFiles []string
	if m.SSH != nil {
		set, err := m.SSH.Server.Current(ctx)
		if err != nil {
			r.addUnchecked(UnknownKeyFiles)
		} else {
			for _, f := range set.Targets {
				keyFiles = append(keyFiles, f.Path)
			}
		}
	}

	problems, err := selinux.FindProblems(ctx, m.Paths, keyFiles)
	if err != nil {
		r.addUnchecked("%v", err)
	}

	severity := rpc.CheckWarning
	if selinux.Enforcing() {
		severity = rpc.CheckError
	}
	for _, p := range problems {
		r.addFinding(severity, p.Text, runHere(p.Remedy))
	}
}
