// Package masterd implements the command line of masterd, the master daemon. The daemon takes part in
// the cluster's consensus while its node is a master candidate, and idles otherwise. The daemon itself
// is implemented in the top-level package rolekey/masterd; see masterd(8).
//
// The exit code is 0 after SIGTERM or SIGINT, or if --check-config finds the configuration valid. It is
// 1 on any error.
package masterd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"syscall"

	"github.com/spf13/cobra"
	"go.uber.org/zap"
	"golang.org/x/sys/unix"

	"rolekey/internal/buildinfo"
	"rolekey/internal/input/strictoml"
	"rolekey/internal/monitor"
	"rolekey/internal/paths"
	"rolekey/internal/safetext"
	"rolekey/internal/task"
	"rolekey/masterd"
	"rolekey/tools/console"
	"rolekey/tools/help"
)

// Main runs the program with the process's standard files and returns its exit code.
func Main(args []string) int {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	return run(ctx, args, console.OpenStreams(ctx, nil))
}

// run executes one command line and returns the exit code.
func run(ctx context.Context, args []string, std console.Streams) int {
	if err := console.RunProgram(ctx, rootCommand(std), args); err != nil {
		fmt.Fprintln(std.Err, "masterd:", err)
		return console.ExitFailed
	}
	return console.ExitOK
}

func rootCommand(std console.Streams) *cobra.Command {
	root := os.Getenv("ROLEKEY_ROOT")
	var check, helper bool

	cmd := &cobra.Command{
		Use:     "masterd",
		Short:   "Run Rolekey's master daemon",
		Example: "  masterd\n  masterd --check-config",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			at, err := paths.NewLayout(root)
			if err != nil {
				return err
			}

			if helper && !check {
				return serveTPM(cmd.Context(), at)
			}

			cfg, err := configure(at)
			if err != nil {
				return err
			}

			if check {
				for _, warning := range strictoml.ListWarnings(at.MasterdConfig()) {
					fmt.Fprintln(std.Err, "warning:", warning)
				}
				return nil
			}

			return serve(cmd.Context(), cfg, safetext.Raw(std.Err))
		},
	}

	console.PrepareProgram(cmd, std, "masterd (Rolekey)")
	console.AddRootFlag(cmd.Flags(), &root)
	cmd.Flags().BoolVar(&check, "check-config", false, "read the configuration, report errors, and exit")
	cmd.Flags().BoolVar(&helper, "tpm-helper", false, "seal or unseal the lock key once for the daemon; rolekey-tpm.socket runs this")
	cmd.Flags().Lookup("tpm-helper").Hidden = true

	cmd.SetFlagErrorFunc(help.ExplainFlagError)
	help.Install(cmd, help.RefuseCommand)
	return cmd
}

// BuildTree returns the program's command, for generating documentation.
func BuildTree() *cobra.Command { return rootCommand(console.Streams{}) }

func configure(at paths.Layout) (masterd.Config, error) {
	cfg, err := masterd.LoadConfig(at)
	cfg.Credentials = os.Getenv("CREDENTIALS_DIRECTORY") // set by systemd
	return cfg, err
}

// serve runs the daemon until ctx ends. It returns nil in that case.
func serve(ctx context.Context, cfg masterd.Config, stderr io.Writer) error {
	if err := harden(); err != nil {
		return err
	}
	if os.Getenv("GOMAXPROCS") == "" {
		cfg.LimitProcessors = func() (restore func()) {
			runtime.GOMAXPROCS(1)
			return runtime.SetDefaultGOMAXPROCS
		}
	}
	task.StartTicks()

	log := monitor.NewLog(stderr, cfg.LogLevel)
	cfg.Log = log
	log.Info("starting", zap.String("version", buildinfo.Version()))
	for _, warning := range strictoml.ListWarnings(cfg.Paths.MasterdConfig()) {
		log.Warn(warning)
	}

	d := masterd.New(cfg)
	defer reloadOnSIGHUP(log, d.Reload)()
	err := d.Run(ctx, func() { ready(log) })
	if ctx.Err() != nil && (err == nil || errors.Is(err, context.Canceled) || errors.Is(err, context.Cause(ctx))) {
		log.Info("stopped")
		return nil
	}
	if err == nil {
		return errors.New("the daemon stopped unexpectedly")
	}
	return err
}

// reloadOnSIGHUP calls reload on each SIGHUP until stop is called. The service manager sends that signal,
// which would otherwise terminate the daemon.
//
// A reload only reopens the audit log, which may have been renamed. It reads no configuration, because
// all settings that can change at run time are in the replicated state.
func reloadOnSIGHUP(log *zap.Logger, reload func()) (stop func()) {
	hup := make(chan os.Signal, 1)
	signal.Notify(hup, syscall.SIGHUP)

	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for range hup {
			reload()
			log.Info("the audit log is being opened again; restart masterd after changes in masterd.toml")
		}
	}()

	return func() {
		signal.Stop(hup)
		close(hup)
		<-ended
	}
}

func ready(log *zap.Logger) {
	log.Info("ready")
	if err := monitor.NotifyReady(); err != nil {
		log.Warn("cannot notify the service manager", zap.Error(err))
	}
}

// harden prevents core dumps, which would contain keys, and hides the memory from other
// processes of the same user.
func harden() error {
	if err := unix.Setrlimit(unix.RLIMIT_CORE, &unix.Rlimit{}); err != nil {
		return fmt.Errorf("forbid core dumps: %w", err)
	}
	if err := unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0); err != nil {
		return fmt.Errorf("make process undumpable: %w", err)
	}
	return nil
}
