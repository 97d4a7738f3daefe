package cli

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"rolekey/cluster"
	"rolekey/rpc"
	"rolekey/tools/internal/apiclient"
)

func (a *app) newSSHCommand() *cobra.Command {
	var tty bool
	cmd := &cobra.Command{
		Use:   "ssh [-t] NODE [-- COMMAND...]",
		Short: "Log in to a node as root, by ssh, with the right keys",
		Long: `Runs ssh(1) with this node's key for the cluster. NODE's address, port and host keys come
from the signed roster on this node. So the command needs no configuration of ssh, no
master daemon, and no DNS. NODE is a name, its first label, a UUID, or an address; ssh
connects to that address.

It works where the map authorizes this node's key: on the master, and with
ssh_reach=candidates on every candidate; with ssh_reach=none nowhere. The exit code is that
of COMMAND, or ssh's 255.`,
		Example: `  gnt-cluster ssh node2
  gnt-cluster ssh node2 -- systemctl status rolekey-noded
  gnt-cluster ssh -t 192.0.2.12 -- top`,
		Args: atLeastOne,
		ValidArgsFunction: func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
			if len(args) > 0 {
				return nil, cobra.ShellCompDirectiveDefault // the command
			}
			return a.completeFromCluster(a.fetchNodeNames)(cmd, args, typed)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			w, err := a.fetchSSHRoute(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			argv := buildRouteArgs(w, args[1:], tty)
			path, err := exec.LookPath(argv[0])
			if err == nil {
				err = a.execProgram(path, argv)
			}
			if err != nil {
				return fmt.Errorf("run ssh: %w", err)
			}
			return nil
		},
	}
	cmd.Flags().BoolVarP(&tty, "tty", "t", false, "give COMMAND a terminal")
	cmd.Flags().SetInterspersed(false) // flags after NODE belong to the remote command
	return cmd
}

// execProgram replaces this process with another program. It returns only if that fails.
func (a *app) execProgram(path string, argv []string) error {
	if a.exec != nil {
		return a.exec(path, argv)
	}
	return syscall.Exec(path, argv, os.Environ())
}

func (a *app) fetchSSHRoute(ctx context.Context, node string) (rpc.SSHWay, error) {
	noded := a.client.NewNodedClient()
	defer noded.Close()
	var w rpc.SSHWay
	err := noded.Do(ctx, http.MethodPost, rpc.LocalSSH, rpc.SSHWayRequest{Node: normalizeName(node)}, &w)
	var coded *cluster.Error
	switch {
	case errors.Is(err, os.ErrPermission):
		return w, apiclient.ErrNotRoot
	case isUnanswered(err):
		return w, errNodedSilent
	case errors.As(err, &coded) && coded.Code == cluster.CodeNotMaster:
		return w, apiclient.NotMasterError(coded.Node)
	case coded != nil && coded.Code == cluster.CodeNoMap:
		return w, apiclient.NoClusterError()
	}
	return w, err
}

// explainNoReach says why ssh has failed, if the cluster gives nodes no access to each other.
func (a *app) explainNoReach(ctx context.Context, w sshTask) {
	if w.way == nil {
		return
	}
	if _, err := w.way(ctx, w.to); cluster.CodeOf(err) == cluster.CodeForbidden {
		a.printWarning("WARNING: This cluster gives no node SSH access to another (--ssh-reach=none), so ssh had only root's own keys and configuration.")
	}
}

// buildRouteArgs returns the arguments for ssh. They override the ssh configuration, which still
// applies to everything else.
func buildRouteArgs(w rpc.SSHWay, command []string, tty bool) []string {
	argv := append([]string{"ssh"}, buildRouteOptions(w)...)
	if tty {
		argv = append(argv, "-t")
	}
	argv = append(argv, "--", string(w.Name))
	if len(command) > 0 && command[0] == "--" {
		command = command[1:]
	}
	return append(argv, command...)
}

// buildRouteOptions returns all options that ssh needs to reach this node and no other machine.
func buildRouteOptions(w rpc.SSHWay) (argv []string) {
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
