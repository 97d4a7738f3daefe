package devcluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"rolekey/tests/harness/lab"
)

func upCommand(dir *string) *cobra.Command {
	cfg := lab.Config{Detach: true, Progress: os.Stderr}
	cmd := &cobra.Command{
		Use:   "up --nodes N",
		Short: "Start a cluster and wait until it is ready",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg.Dir = *dir
			if cfg.Bin == "" {
				cfg.Bin = findBinDir()
			}

			c, err := lab.Up(cmd.Context(), cfg)
			if err != nil || cfg.Isolation != lab.IsolationLoopback {
				return err
			}
			return quietenSSH(cmd.Context(), c)
		},
	}

	f := cmd.Flags()
	f.IntVar(&cfg.Nodes, "nodes", 3, "number of nodes")
	f.StringVar(&cfg.Isolation, "isolation", lab.IsolationLoopback, "how to separate the nodes: `loopback|netns`; netns needs root")
	f.IntVar(&cfg.CandidatePoolSize, "candidate-pool-size", 0, "wanted number of candidates (default: as gnt-cluster init)")
	f.DurationVar(&cfg.MapLease, "map-lease", 0, "lease of the candidate map, such as 3s (default: as gnt-cluster init)")
	f.StringArrayVar(&cfg.InitArgs, "init-arg", nil, "pass `ARG` to gnt-cluster init (repeatable)")
	f.StringVar(&cfg.Bin, "bin", "", "directory of the programs (default: that of devcluster)")
	f.BoolVar(&cfg.Bare, "bare", false, "start only the daemons, without creating a cluster")
	f.BoolVar(&cfg.NoNamespaces, "no-namespaces", false, "use the host's loopback; no partitions")
	return cmd
}

// quietenSSH lowers ssh's log level on all nodes. Otherwise, at each refused login, ssh would complain
// that root's personal key file is missing. A loopback node's ssh_config lists that nonexistent file
// only to keep ssh from trying the real user's keys.
func quietenSSH(ctx context.Context, c *lab.Cluster) error {
	nodes, err := c.Nodes(ctx)
	if err != nil {
		return err
	}
	for _, n := range nodes {
		path := filepath.Join(n.Root, "etc/ssh/ssh_config.d/90-devcluster.conf")
		if err := os.WriteFile(path, []byte("LogLevel ERROR\n"), 0o644); err != nil {
			return fmt.Errorf("configure ssh of %s: %w", n.Name, err)
		}
	}
	return nil
}

// findBinDir looks for the daemons next to the devcluster executable, and returns that directory if
// they are there. Otherwise the result is "", which selects the repository's bin/ directory.
func findBinDir() string {
	exe, err := os.Executable()
	if err != nil {
		return ""
	}
	if _, err := os.Stat(filepath.Join(filepath.Dir(exe), "noded")); err != nil {
		return ""
	}
	return filepath.Dir(exe)
}

func downCommand(dir *string) *cobra.Command {
	var purge bool
	cmd := &cobra.Command{
		Use:   "down",
		Short: "Stop the cluster and keep its files",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			err := takeDown(cmd.Context(), *dir)
			if !purge || (err != nil && !errors.Is(err, lab.ErrNotRunning)) {
				return err
			}
			return lab.Purge(*dir)
		},
	}

	cmd.Flags().BoolVar(&purge, "purge", false, "also remove the nodes' files")
	return cmd
}

// takeDown shuts down the development cluster in dir. If the cluster's supervising process was killed,
// it cleans up what that process left behind.
func takeDown(ctx context.Context, dir string) error {
	c, err := lab.Open(ctx, dir)
	if errors.Is(err, lab.ErrNotRunning) {
		return lab.Sweep(dir)
	}
	if err != nil {
		return err
	}
	return c.Shutdown(ctx)
}

func statusCommand(dir *string) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show nodes, addresses, process ids and partitions",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := lab.Open(cmd.Context(), *dir)
			if err != nil {
				return err
			}

			st, err := c.State(cmd.Context())
			if err != nil {
				return err
			}

			if asJSON {
				return json.NewEncoder(cmd.OutOrStdout()).Encode(st)
			}
			return printStatus(cmd.OutOrStdout(), st)
		},
	}

	cmd.Flags().BoolVar(&asJSON, "json", false, "print the content of cluster.json")
	return cmd
}

func printStatus(out io.Writer, st *lab.State) error {
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	fmt.Fprintln(w, "NODE\tADDRESS\tSSH\tNODED\tMASTERD\tSSHD")
	for _, n := range st.Nodes {
		fmt.Fprintf(w, "%s\t%s\t%d\t%s\t%s\t%s\n", n.Name, strings.Join(n.Addresses, ","), n.SSHPort, pid(n.PIDs.Noded), pid(n.PIDs.Masterd), pid(n.PIDs.SSHD))
	}
	if err := w.Flush(); err != nil {
		return fmt.Errorf("print status: %w", err)
	}

	for _, c := range st.Cuts {
		fmt.Fprintf(out, "cut: %s - %s\n", c[0], c[1])
	}
	if !st.Namespaces {
		fmt.Fprintf(out, "no partitions: %s\n", st.Reason)
	}
	if st.Lax != "" {
		fmt.Fprintf(out, "StrictModes off: %s\n", st.Lax)
	}
	return nil
}

func pid(n int) string {
	if n == 0 {
		return "-"
	}
	return fmt.Sprint(n)
}

func execCommand(dir *string) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "exec NODE -- CMD...",
		Short: "Run a command on a node and return its exit status",
		Args:  cobra.MinimumNArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			code, err := execOn(cmd.Context(), *dir, lab.Cmd{Node: args[0], Args: args[1:]})
			if errors.Is(err, lab.ErrNotFound) {
				code = ExitNotFound
			}
			if err != nil {
				fmt.Fprintln(os.Stderr, "devcluster:", err)
			}

			if code == 0 {
				return nil
			}
			return exitCode(code)
		},
	}

	// Flags after NODE belong to CMD, also without the --.
	cmd.Flags().SetInterspersed(false)
	return cmd
}

func execOn(ctx context.Context, dir string, cmd lab.Cmd) (int, error) {
	c, err := lab.Open(ctx, dir)
	if err != nil {
		return ExitExecFailed, err
	}

	if cmd.Args[0] == "--" {
		cmd.Args = cmd.Args[1:]
	}

	// The child process decides for itself how to react to signals. So forward the signals below to the
	// child, and do not kill the child when ctx is cancelled.
	signals := make(chan os.Signal, 8)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT)
	defer close(signals) // stops the forwarding goroutine below
	defer signal.Stop(signals)

	p, err := c.SpawnFiles(context.WithoutCancel(ctx), cmd, os.Stdin, os.Stdout, os.Stderr)
	if err != nil {
		return ExitExecFailed, err
	}

	go func() {
		for s := range signals {
			_ = p.Signal(s.(syscall.Signal)) // the command may already have exited
		}
	}()

	code, err := p.Wait()
	if err != nil {
		return ExitExecFailed, err
	}
	return code, nil
}

func killCommand(dir *string) *cobra.Command {
	var name string
	cmd := &cobra.Command{
		Use:       "kill NODE noded|masterd|sshd|all",
		Short:     "Send a signal to one daemon or all processes of a node",
		Args:      cobra.ExactArgs(2),
		ValidArgs: []string{lab.Noded, lab.Masterd, lab.SSHD, lab.All},
		RunE: func(cmd *cobra.Command, args []string) error {
			sig, err := lab.SignalByName(name)
			if err != nil {
				return err
			}

			c, err := lab.Open(cmd.Context(), *dir)
			if err != nil {
				return err
			}
			return c.Signal(cmd.Context(), args[0], args[1], sig)
		},
	}

	cmd.Flags().StringVar(&name, "signal", "KILL", "send `SIGNAL`; STOP pauses and CONT resumes")
	return cmd
}

// nodeCommand returns a subcommand that takes node names as arguments, and passes the names to the
// given function.
func nodeCommand(dir *string, name, short string, do func(*lab.Cluster, context.Context, ...string) error) *cobra.Command {
	return &cobra.Command{
		Use:   name + " NODE[,NODE...]",
		Short: short,
		Args:  cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := lab.Open(cmd.Context(), *dir)
			if err != nil {
				return err
			}
			return do(c, cmd.Context(), nodeNames(args)...)
		},
	}
}

// nodeNames splits names that are joined by commas.
func nodeNames(args []string) []string {
	return strings.FieldsFunc(strings.Join(args, ","), func(r rune) bool { return r == ',' })
}

func partitionCommand(dir *string) *cobra.Command {
	return nodeCommand(dir, "partition", "Cut nodes off from the rest by dropping their packets", (*lab.Cluster).Partition)
}

func healCommand(dir *string) *cobra.Command {
	return &cobra.Command{
		Use:   "heal",
		Short: "Remove all network partitions",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := lab.Open(cmd.Context(), *dir)
			if err != nil {
				return err
			}
			return c.Heal(cmd.Context())
		},
	}
}
