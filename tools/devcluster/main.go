// Command devcluster runs a Rolekey cluster on this machine, with real daemons, one sshd
// for each node, and network partitions. Package internal/testing/lab does the work.
//
// Exit codes: 0 done; 1 failed; 5 no cluster runs in the folder; 77 the kernel does not
// allow the partition. exec exits with the command's own code, with 127 if there is no
// such command, and with 125 if the command could not run for another reason.
package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"rolekey/internal/testing/lab"
	"rolekey/tools/internal/devcluster"
)

func main() {
	lab.Main(nil)
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	code := devcluster.Run(ctx, os.Args[1:])
	stop()
	os.Exit(code)
}
