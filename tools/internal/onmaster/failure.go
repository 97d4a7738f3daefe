package onmaster

import (
	"cmp"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/finding/legacy"
)

const (
	sshFailed = 255 // ssh's exit code for its own errors
	sshKilled = -1

	configHint = "gnt-cluster ssh-config prints the names, addresses and host keys of the nodes for your ssh"
)

// explainFailure says why a host has printed no greeting. Only if the code is
// cluster.CodeUnavailable, another attempt may succeed.
func explainFailure(host string, exit int, said string) error {
	failed := cluster.Errorf(cluster.CodeForbidden, "ssh to %s has failed: %s", host, cmp.Or(said, "it gives no reason"))
	switch {
	case exit != sshFailed && exit != sshKilled:
		return explainLogin(host, said)
	case strings.Contains(said, "Permission denied"), strings.Contains(said, "Too many authentication failures"):
		return failed.WithHint("the key must give root access to that node: a removed or replaced key does not, " +
			"nor that of a person with a scope (--on) or from another place (--from); see gnt-cluster admin list")
	case strings.Contains(said, "Host key verification failed"), strings.Contains(said, "Could not resolve hostname"):
		return failed.WithHint(configHint)
	case strings.Contains(said, "KnownHostsCommand failed"):
		return failed
	}
	failed.Code = cluster.CodeUnavailable
	return failed
}

// explainLogin says why the relay has not run after a login.
func explainLogin(host, said string) error {
	if legacy.IsUnknownCommand(said, RelayCommand) {
		return cluster.Errorf(cluster.CodeUnsupportedFormat, "%s runs a release of Rolekey before 0.3.0, which does not serve --on-master", host).
			WithHint("upgrade it, or log in to the master and run the command there")
	}
	return cluster.Errorf(cluster.CodeConflict, "The login to %s worked, but rolekey %s did not run: %s", host, RelayCommand, cmp.Or(said, "it gives no reason")).
		WithHint("the login must be root's; check that rolekey is in root's PATH there, sshd's ForceCommand, and root's shell")
}
