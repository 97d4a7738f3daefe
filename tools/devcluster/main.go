// Command devcluster runs a Rolekey cluster on this machine, with real daemons, one sshd
// for each node, and network partitions. Package internal/testing/lab does the work.
//
// Exit codes: 0 done; 1 failed; 5 no cluster runs in the folder; 77 the kernel does not
// allow the partition. exec exits with the command's own code, with 127 if there is no
// such command, and with 125 if the command could not run for another reason.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/spf13/cobra"

	"rolekey/internal/buildinfo"
	"rolekey/internal/testing/lab"
)

// Exit codes.
const (
	exitFailed     = 1
	exitNoCluster  = 5
	exitSkipped    = 77
	exitExecFailed = 125
	exitNotFound   = 127
)

// exitCode is an error without a message, or whose message is already printed.
type exitCode int

func (c exitCode) Error() string { return fmt.Sprintf("exit code %d", int(c)) }

func main() {
	lab.Main(nil)
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	code := run(ctx, os.Args[1:])
	stop()
	os.Exit(code)
}

// run executes one command line and returns the exit code.
func run(ctx context.Context, args []string) int {
	cmd := rootCommand()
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
		return exitSkipped
	}
	fmt.Fprintln(os.Stderr, "devcluster:", err)
	if errors.Is(err, lab.ErrNotRunning) {
		fmt.Fprintln(os.Stderr, "hint: start one with devcluster up --nodes 3, or name its folder with --dir")
		return exitNoCluster
	}
	return exitFailed
}

func rootCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:           "devcluster",
		Short:         "Run a Rolekey cluster on this machine",
		Version:       buildinfo.Version(),
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	cmd.SetVersionTemplate("devcluster {{.Version}}\n")
	cmd.SetOut(os.Stdout)
	dir := cmd.PersistentFlags().String("dir", defaultDir(), "folder of the cluster")
	// All programs of Rolekey have --root. Here it is the same as --dir.
	cmd.PersistentFlags().StringVar(dir, "root", *dir, "the same as --dir")
	cmd.AddCommand(
		upCommand(dir), downCommand(dir), statusCommand(dir), execCommand(dir), killCommand(dir),
		nodeCommand(dir, "stop", "Shut nodes down: send SIGTERM to all daemons, and wait until they have ended", (*lab.Cluster).Stop),
		nodeCommand(dir, "start", "Start the daemons of nodes that are not running", (*lab.Cluster).Start),
		partitionCommand(dir), healCommand(dir),
	)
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
