package client

import (
	"cmp"
	"strings"

	"rolekey/cluster"
)

const (
	sshFailed = 255 // ssh's exit code for its own errors
	sshKilled = -1

	configHint  = "gnt-cluster ssh-config prints the names, addresses and host keys of the nodes for your ssh; give it --via with any node that ssh reaches"
	hostKeyHint = configHint + ". " + AcceptanceHint
	accountHint = "For an account with sudo, use --via ACCOUNT@HOST"
)

// AcceptanceHint tells the user to accept a candidate's new host keys on the master. Until that is
// done, "gnt-cluster ssh-config" keeps printing the old keys.
const AcceptanceHint = "If a master candidate has new host keys or a new SSH port, first log in to the master, " +
	"for example at its console, and run gnt-node accept-host-keys NODE"

// accountError marks an SSH failure that might not occur with a different account on the same host.
type accountError struct{ cause *cluster.Error }

// Error implements error.
func (e accountError) Error() string { return e.cause.Error() }

// Unwrap returns the cause for errors.As.
func (e accountError) Unwrap() error { return e.cause }

// DependsOnAccount reports whether a failed ssh command might succeed with a different account. That is
// the case if the login was refused, or if the remote command failed for an account that needs sudo.
// The parameters exit and said are ssh's exit code and error output.
func DependsOnAccount(account string, exit int, said string) bool {
	if exit == sshFailed {
		return isLoginRefused(said)
	}
	return exit != sshKilled && account != root
}

func isLoginRefused(said string) bool {
	return strings.Contains(said, "Permission denied") || strings.Contains(said, "Too many authentication failures")
}

// explainFailure returns the error for an ssh process that ended before the remote "rolekey dial-stdio"
// answered. The parameters exit and said are ssh's exit code and error output. A retry can help
// only if the returned error has the code cluster.CodeUnavailable.
func explainFailure(to login, exit int, said string) error {
	failed := describeFailure(to, exit, said)
	if DependsOnAccount(to.account, exit, said) {
		return accountError{failed}
	}
	return failed
}

func describeFailure(to login, exit int, said string) *cluster.Error {
	failed := cluster.Errorf(cluster.CodeForbidden, "ssh to %s has failed: %s", to.host, cmp.Or(said, "it gives no reason"))
	switch {
	case exit != sshFailed && exit != sshKilled:
		return explainLogin(to, said)
	case isLoginRefused(said):
		return failed.WithHint("the key must give root access to that node: a removed or replaced key does not, " +
			"nor that of a person with a scope (--on) or from another place (--from); see gnt-cluster admin list. " + accountHint)
	case strings.Contains(said, "Host key verification failed"):
		return failed.WithHint(hostKeyHint)
	case strings.Contains(said, "Could not resolve hostname"):
		return failed.WithHint(configHint)
	case strings.Contains(said, "KnownHostsCommand failed"):
		return failed
	}

	failed.Code = cluster.CodeUnavailable
	return failed
}

// explainLogin returns the error for the case that the SSH login succeeded, but "rolekey dial-stdio"
// did not run. The parameter said is ssh's error output.
func explainLogin(to login, said string) *cluster.Error {
	said = cmp.Or(said, "it gives no reason")
	if to.account != root {
		return cluster.Errorf(cluster.CodeConflict,
			"The login to %s@%s worked, but sudo -n rolekey %s did not run: %s", to.account, to.host, RelayCommand, said).
			WithHint("--via cannot give sudo a password or a terminal: %s needs NOPASSWD in sudoers, no requiretty, and rolekey in sudo's PATH. "+
				"Or log in to the master, and run the command there with sudo", to.account)
	}
	return cluster.Errorf(cluster.CodeConflict, "The login to %s worked, but rolekey %s did not run: %s", to.host, RelayCommand, said).
		WithHint("check that rolekey is in root's PATH there, sshd's ForceCommand, and root's shell. " + accountHint)
}
