// Package noded implements the command line of noded, Rolekey's node daemon. Its subcommands are run by
// root on the same machine. They join and leave a cluster, accept a candidate map, lock a person out,
// check the machine, probe another node, and show the node's state. The daemon itself is implemented in
// the top-level package rolekey/noded.
//
// The exit codes are:
//
//   - 0: success
//   - 1: failure
//   - 3: "noded deny" has not fully taken effect, or the master cannot reach the newly joined node
//   - 5: this machine is not in a cluster
//   - 13: the user did not confirm the command
package noded

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"syscall"

	"github.com/spf13/cobra"
	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/buildinfo"
	"rolekey/internal/input/strictoml"
	"rolekey/internal/monitor"
	"rolekey/internal/paths"
	"rolekey/internal/safetext"
	"rolekey/internal/task"
	"rolekey/noded"
	"rolekey/rpc"
	"rolekey/tools/client"
	"rolekey/tools/console"
	"rolekey/tools/help"
)

// errDeclined is the error of a dangerous command that the user did not confirm.
var errDeclined = errors.New("not confirmed")

// Main runs the program with the process's standard files and returns its exit code. The given function
// rewrites the command names in human-readable output, for example from "gnt-node" to "rolekey node".
func Main(args []string, names func(string) string) int {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	return run(ctx, args, console.OpenStreams(ctx, names))
}

// run executes one command line and returns the exit code.
func run(ctx context.Context, args []string, std console.Streams) int {
	cmd := rootCommand(std)
	cmd.PersistentPreRunE = func(c *cobra.Command, _ []string) error {
		if c.HasParent() {
			// Attribute a subcommand's requests to the user's SSH key. The daemon itself (the root
			// command) does not act on behalf of whoever started it.
			c.SetContext(rpc.WithSessionKey(c.Context(), client.FindSessionKey()))
		}
		return help.CheckOptions(c, args)
	}

	err := console.RunProgram(ctx, cmd, args)
	if err == nil {
		return console.ExitOK
	}

	if errors.Is(err, errNotAccepted) {
		return console.ExitFailed
	}

	fmt.Fprintln(std.Err, "noded:", safetext.Block(err.Error(), "  "))
	if hint := cluster.HintOf(err); hint != "" {
		fmt.Fprintln(std.Err, "hint:", safetext.Line(hint))
	}

	switch {
	case errors.Is(err, errIncomplete), errors.Is(err, errUnreached):
		return console.ExitPending
	case errors.Is(err, errDeclined):
		return console.ExitDeclined
	case cluster.CodeOf(err) == cluster.CodeNoMap:
		return console.ExitNoCluster
	default:
		return console.ExitFailed
	}
}

func rootCommand(std console.Streams) *cobra.Command {
	root := os.Getenv("ROLEKEY_ROOT")
	var check bool

	cmd := &cobra.Command{
		Use:   "noded",
		Short: "Run the node daemon, or talk to the one on this machine",
		Example: `  noded --check-config
  noded check
  noded join --token-file /root/token
  noded join -    # then paste the token that gnt-node add printed
  noded status
  noded leave --yes`,
		Args: arguments(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			at, err := paths.NewLayout(root)
			if err != nil {
				return err
			}
			cfg, err := noded.LoadConfig(at)
			if err != nil {
				return err
			}

			if check {
				for _, warning := range strictoml.ListWarnings(at.NodedConfig()) {
					fmt.Fprintln(std.Err, "warning:", warning)
				}
				return nil
			}

			return serve(cmd.Context(), cfg, std.Err)
		},
	}

	console.PrepareProgram(cmd, std, "noded")
	console.AddRootFlag(cmd.PersistentFlags(), &root)
	cmd.Flags().BoolVar(&check, "check-config", false, "check noded.toml and exit")
	cmd.SetFlagErrorFunc(help.ExplainFlagError)

	cmd.AddCommand(joinCommand(&root, std), leaveCommand(&root, std), trustCommand(&root, std), peersCommand(&root, std), denyCommand(&root, std),
		statusCommand(&root, std), checkCommand(&root, std), probeCommand(&root, std), authorizedKeysCommand(&root, std))
	help.AcceptYes(cmd)
	help.Install(cmd, refuseCommand)
	return cmd
}

// BuildTree returns the program's commands, for generating documentation. They cannot be run.
func BuildTree() *cobra.Command { return rootCommand(console.Streams{}) }

// serve runs the daemon until ctx ends.
func serve(ctx context.Context, cfg noded.Config, log io.Writer) error {
	if err := noded.Harden(); err != nil {
		return err
	}

	if os.Getenv("GOMAXPROCS") == "" {
		// Except for a search of the audit logs, noded does only short pieces of work, and the machine has
		// other tasks. More processors would cost more than they gain.
		runtime.GOMAXPROCS(1)
		cfg.AddProcessor = func() (remove func()) {
			runtime.GOMAXPROCS(2)
			return func() { runtime.GOMAXPROCS(1) }
		}
	}
	if os.Getenv("GOGC") == "" {
		adaptGCPercent(defaultGCPercent)
	}
	task.StartTicks()

	cfg.Log = monitor.NewLog(log, cfg.LogLevel).Named("noded")
	cfg.Program = ownLink()
	defer func() { _ = cfg.Log.Sync() }() // stderr may not be syncable
	for _, warning := range strictoml.ListWarnings(cfg.Paths.NodedConfig()) {
		cfg.Log.Warn(warning)
	}

	d, err := noded.New(cfg)
	if err != nil {
		return err
	}

	g := task.New(ctx)
	g.Go("watchdog", func(ctx context.Context) error { return monitor.RunWatchdog(ctx, func() bool { return true }) })
	g.Go("reload", func(ctx context.Context) error { return reload(ctx, d) })
	g.Go("noded", func(ctx context.Context) error {
		defer g.Stop()
		return d.Run(ctx, func() { announceReady(cfg.Log) })
	})

	err = g.Wait()
	return errors.Join(err, monitor.NotifyStopping())
}

// announceReady logs that startup is complete, and notifies the service manager.
func announceReady(log *zap.Logger) {
	log.Info("serving", zap.String("version", buildinfo.Version()))
	if err := monitor.NotifyReady(); err != nil {
		log.Warn("cannot notify the service manager", zap.Error(err))
	}
}

// ownLink returns the path with which sshd can run this program as noded: the "noded" link in the
// executable's directory. The path must be constructed, because os.Executable returns the link's
// target.
func ownLink() string {
	exe, err := os.Executable()
	if err != nil {
		return "" // the path is unknown, so none is configured for sshd
	}
	return filepath.Join(filepath.Dir(exe), "noded")
}

// reload reloads the daemon at SIGHUP, which the service manager sends.
func reload(ctx context.Context, d *noded.Daemon) error {
	hup := make(chan os.Signal, 1)
	signal.Notify(hup, syscall.SIGHUP)
	defer signal.Stop(hup)
	for {
		select {
		case <-hup:
			d.Reload()
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
