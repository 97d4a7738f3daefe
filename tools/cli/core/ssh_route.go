package core

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"

	"rolekey/cluster"
	"rolekey/rpc"
	"rolekey/tools/client"
	"rolekey/tools/console"
)

// FetchSSHRoute asks the local noded for the address, keys and other parameters with which ssh can log
// in to the given node.
func (a *App) FetchSSHRoute(ctx context.Context, node string) (rpc.SSHWay, error) {
	noded := a.Client.NewNodedClient()
	defer noded.Close()

	var w rpc.SSHWay
	err := noded.Do(ctx, http.MethodPost, rpc.LocalSSH, rpc.SSHWayRequest{Node: NormalizeName(node)}, &w)
	var coded *cluster.Error
	var misuse console.UsageError
	switch {
	case errors.As(err, &misuse):
		return w, misuse // the command has a connection to a cluster elsewhere
	case errors.Is(err, os.ErrPermission):
		return w, client.ErrNotRoot
	case IsUnanswered(err):
		return w, ErrNodedSilent
	case errors.As(err, &coded) && coded.Code == cluster.CodeNotMaster:
		return w, explainNoLogin(coded.Node)
	case coded != nil && coded.Code == cluster.CodeNoMap:
		return w, client.NoClusterError()
	}
	return w, err
}

// explainNoLogin returns the error for a node whose SSH key gives no access to other nodes. The usual
// hint would suggest --on-master. This error has another hint, because that option needs such access,
// too.
func explainNoLogin(master string) error {
	refusal, _ := errors.AsType[*cluster.Error](client.NotMasterError(master))
	return refusal.WithHint("the cluster's --ssh-reach does not let this node log in to others; the master may, and so may you from your workstation")
}

// BuildRouteOptions returns the ssh options for connecting to the node that w describes. The options
// pin the node's address and host keys, so that ssh cannot end up on another machine.
func BuildRouteOptions(w rpc.SSHWay) (argv []string) {
	option := func(name, value string) string { return name + "=" + value }
	agent := "none"
	if w.Agent != "" {
		agent = sshWord(w.Agent)
	}

	options := []string{
		option("HostName", w.Address.String()), option("Port", fmt.Sprint(w.Port)), option("User", w.User),
		option("HostKeyAlias", string(w.Name)), option("UserKnownHostsFile", sshWord(w.KnownHosts)), "GlobalKnownHostsFile=/dev/null",
		"StrictHostKeyChecking=yes", "UpdateHostKeys=no", "IdentitiesOnly=yes", option("IdentityAgent", agent),
		"ProxyCommand=none", "ProxyJump=none", "ControlPath=none", "PreferredAuthentications=publickey",
	}
	if w.Bind != "" {
		options = append(options, option("BindAddress", w.Bind))
	}
	for _, f := range w.Identities {
		options = append(options, option("IdentityFile", sshWord(f)))
	}

	for _, o := range options {
		argv = append(argv, "-o", o)
	}
	return argv
}

// sshWord quotes a path for ssh's configuration, and doubles percent signs.
func sshWord(path string) string { return `"` + strings.ReplaceAll(path, "%", "%%") + `"` }
