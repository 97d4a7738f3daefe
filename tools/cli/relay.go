package cli

import (
	"context"
	"flag"
	"io"
	"os"

	"rolekey/internal/paths"
	"rolekey/internal/safetext"
	"rolekey/tools/cli/core"
	"rolekey/tools/client"
	"rolekey/tools/console"
)

// RelayCommand is the name of the subcommand of rolekey that calls [Relay].
const RelayCommand = client.RelayCommand

// Relay runs the remote side of the option --on-master, and returns the exit code. The client starts
// this remote side on a node over SSH in order to reach the master.
func Relay(args []string) int {
	err := runRelay(args)
	if err != nil {
		core.PrintError(&safetext.Writer{Out: os.Stderr}, err)
	}
	return core.FindExitCode(err)
}

func runRelay(args []string) error {
	r := client.Relay{Layout: paths.Layout{Root: os.Getenv("ROLEKEY_ROOT")}, SessionKey: client.FindSessionKey(), Heartbeats: os.Stderr}
	flags := flag.NewFlagSet(RelayCommand, flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	flags.TextVar(&r.Cluster, "cluster", r.Cluster, "")
	flags.TextVar(&r.From, "from", r.From, "")
	flags.BoolVar(&r.ListsHosts, "hosts", false, "")
	if err := flags.Parse(args); err != nil || flags.NArg() > 0 {
		return console.UsageErrorf("usage: rolekey %s [--cluster UUID] [--from UUID] [--hosts]\nThe option --on-master runs it over SSH", RelayCommand)
	}
	return r.Serve(context.Background(), os.Stdin, os.Stdout)
}
