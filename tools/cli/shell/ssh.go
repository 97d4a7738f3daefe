package shell

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"

	"github.com/spf13/cobra"

	"rolekey/rpc"
	"rolekey/tools/cli/core"
)

// NewSSHCommand returns the "gnt-cluster ssh" command.
func NewSSHCommand(a *core.App) *cobra.Command {
	var tty bool
	cmd := &cobra.Command{
		Use:   "ssh [-t] NODE [-- COMMAND...]",
		Short: "Log in to a node as root with the cluster's SSH keys",
		Example: `  gnt-cluster ssh node2
  gnt-cluster ssh node2 -- systemctl status rolekey-noded
  gnt-cluster ssh -t 192.0.2.12 -- top`,
		Args: core.AtLeastOne,
		ValidArgsFunction: func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
			if len(args) > 0 {
				return nil, cobra.ShellCompDirectiveDefault // arguments after NODE are the remote command
			}
			return core.CompleteFromCluster(a, core.FetchNodeNames)(cmd, args, typed)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			w, err := a.FetchSSHRoute(cmd.Context(), args[0])
			if err != nil {
				return err
			}

			argv := buildRouteArgs(w, args[1:], tty)
			path, err := exec.LookPath(argv[0])
			if err == nil {
				err = execProgram(a, path, argv)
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
func execProgram(a *core.App, path string, argv []string) error {
	if a.Exec != nil {
		return a.Exec(path, argv)
	}
	return syscall.Exec(path, argv, os.Environ())
}

// buildRouteArgs returns the ssh command line that runs the given command on a node. w holds the
// settings for reaching that node. ssh still reads the user's configuration, but the settings in w take
// precedence.
func buildRouteArgs(w rpc.SSHWay, command []string, tty bool) []string {
	argv := append([]string{"ssh"}, core.BuildRouteOptions(w)...)
	if tty {
		argv = append(argv, "-t")
	}
	argv = append(argv, "--", string(w.Name))
	if len(command) > 0 && command[0] == "--" {
		command = command[1:]
	}
	return append(argv, command...)
}
