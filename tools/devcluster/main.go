// Command devcluster runs a Rolekey cluster on this machine, with real daemons, one sshd for each node,
// and network partitions. Package tests/harness/lab does the work.
//
// The exit code is 0 on success, 1 on failure, 5 if no cluster is running in the directory, and 77 if
// the kernel does not allow the network partition. The subcommand exec exits with the code of the
// command that it ran, with 127 if there is no such command, and with 125 if the command could not run
// for another reason.
package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"rolekey/tests/harness/lab"
	"rolekey/tools/programs/devcluster"
)

func main() {
	lab.Main(nil)
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	code := devcluster.Run(ctx, os.Args[1:])
	stop()
	os.Exit(code)
}
