// Package devcluster implements the command line of the devcluster program, which runs a Rolekey
// cluster on one machine.
package devcluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"rolekey/internal/buildinfo"
	"rolekey/tests/harness/lab"
	"rolekey/tools/help"
)

// Exit codes.
const (
	ExitFailed     = 1
	ExitNoCluster  = 5
	ExitSkipped    = 77
	ExitExecFailed = 125
	ExitNotFound   = 127
)

// exitCode is an error that only sets the process's exit code. Any message has already been printed.
type exitCode int

func (c exitCode) Error() string { return fmt.Sprintf("exit code %d", int(c)) }

// Run executes one command line and returns the exit code.
func Run(ctx context.Context, args []string) int {
	cmd := BuildTree()
	cmd.SetArgs(args)
	err := cmd.ExecuteContext(ctx)

	var code exitCode
	switch {
	case err == nil:
		return 0
	case errors.As(err, &code):
		return int(code)
	case errors.Is(err, lab.ErrNoNamespaces):
		fmt.Fprintln(os.Stderr, "SKIPPED:", err)
		return ExitSkipped
	}

	fmt.Fprintln(os.Stderr, "devcluster:", err)
	if errors.Is(err, lab.ErrNotRunning) {
		fmt.Fprintln(os.Stderr, "hint: start one with devcluster up --nodes 3, or name its directory with --dir")
		return ExitNoCluster
	}
	return ExitFailed
}

// BuildTree returns devcluster's root command with all its subcommands.
func BuildTree() *cobra.Command {
	cmd := &cobra.Command{
		Use:           "devcluster",
		Short:         "Run a Rolekey cluster on this machine",
		Version:       buildinfo.Version(),
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	cmd.SetVersionTemplate("devcluster {{.Version}}\n")
	cmd.SetOut(os.Stdout)

	dir := cmd.PersistentFlags().String("dir", defaultDir(), "directory of the cluster (default: $ROLEKEY_DEVCLUSTER, or ~/rolekey-dev)")
	// All programs of Rolekey have --root. Here it is the same as --dir.
	cmd.PersistentFlags().StringVar(dir, "root", *dir, "the same as --dir")
	cmd.PersistentFlags().Lookup("root").DefValue = ""

	cmd.AddCommand(
		upCommand(dir), downCommand(dir), statusCommand(dir), execCommand(dir), killCommand(dir),
		nodeCommand(dir, "stop", "Shut down the daemons of nodes with SIGTERM", (*lab.Cluster).Stop),
		nodeCommand(dir, "start", "Start the daemons of nodes that are not running", (*lab.Cluster).Start),
		partitionCommand(dir), healCommand(dir),
	)

	cmd.SetFlagErrorFunc(help.ExplainFlagError)
	help.Install(cmd, help.RefuseCommand)
	return cmd
}

func defaultDir() string {
	if d := os.Getenv("ROLEKEY_DEVCLUSTER"); d != "" {
		return d
	}
	home, err := os.UserHomeDir()
	if err != nil {
		return "rolekey-dev"
	}
	return filepath.Join(home, "rolekey-dev")
}
