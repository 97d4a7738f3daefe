package cli

import (
	"context"
	"flag"
	"io"
	"os"

	"rolekey/internal/paths"
	"rolekey/internal/safetext"
	"rolekey/tools/internal/onmaster"
	"rolekey/tools/internal/sessionkey"
)

// RelayCommand is the word behind rolekey that calls [Relay].
const RelayCommand = onmaster.RelayCommand

// Relay runs the end of --on-master that ssh starts on a node, and returns its exit code.
func Relay(args []string) int {
	err := runRelay(args)
	if err != nil {
		printError(&safetext.Writer{Out: os.Stderr}, err)
	}
	return findExitCode(err)
}

func runRelay(args []string) error {
	r := onmaster.Relay{Layout: paths.Layout{Root: os.Getenv("ROLEKEY_ROOT")}, SessionKey: sessionkey.FindOwn()}
	flags := flag.NewFlagSet(RelayCommand, flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	flags.TextVar(&r.Cluster, "cluster", r.Cluster, "")
	flags.TextVar(&r.From, "from", r.From, "")
	if err := flags.Parse(args); err != nil || flags.NArg() > 0 {
		return usageErrorf("usage: rolekey %s [--cluster UUID] [--from UUID]\nThe option --on-master runs it over SSH", RelayCommand)
	}
	return r.Serve(context.Background(), os.Stdin, os.Stdout)
}
