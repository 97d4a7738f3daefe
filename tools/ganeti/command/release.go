package command

import (
	"cmp"
	"context"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"rolekey/cluster"
	"rolekey/internal/safetext"
	"rolekey/tools/client"
	"rolekey/tools/console"
	"rolekey/tools/ganeti"
	"rolekey/tools/ganeti/host"
	"rolekey/tools/ganeti/release"
	"rolekey/tools/ganeti/rolesync"
)

func init() { subcommands = append(subcommands, (*app).newReleaseCommand) }

func (a *app) newReleaseCommand() *cobra.Command {
	var opts release.Options
	var identity string

	cmd := &cobra.Command{
		Use:     "release",
		Short:   "Hand root's SSH keys back to Ganeti or to your own tools",
		Example: "  rolekey ganeti release --dry-run\n  rolekey ganeti release --identity /root/emergency",
		Args:    refuseArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if c.Flags().Changed("keys-by") && opts.KeysBy != ganeti.ManagedByGaneti && opts.KeysBy != ganeti.ManagedBySite {
				return usageErrorf("--keys-by: want ganeti or site, not %q", opts.KeysBy)
			}

			login, err := a.findPersonLogin(identity, c.Flags().Changed("identity"))
			if err != nil {
				return err
			}
			return a.runRelease(c.Context(), opts, login)
		},
	}

	cmd.Flags().BoolVar(&opts.DryRun, "dry-run", false, "show what would be done, and change nothing")
	cmd.Flags().StringVar(&identity, "identity", "", "also log in with the private SSH key in this `FILE`")
	cmd.Flags().BoolVar(&opts.Leave, "leave", false, "also make all nodes leave the Rolekey cluster; asks first")
	cmd.Flags().BoolVarP(&opts.Force, "force", "f", false, "do not ask for confirmation")
	cmd.Flags().StringVar((*string)(&opts.KeysBy), "keys-by", "", "who manages root's keys afterwards: `ganeti|site` (default: as before the adoption)")
	return cmd
}

// findPersonLogin returns SSH options that offer the user's personal keys in addition to this machine's
// keys. The personal keys come from the user's SSH agent and from the key file named by --identity. The
// parameters identity and given are the value of that flag, and whether the flag was set.
func (a *app) findPersonLogin(identity string, given bool) (login host.SSHOptions, err error) {
	login = host.SSHOptions{Layout: a.layout, Agent: os.Getenv("SSH_AUTH_SOCK")}
	if !given {
		return login, nil
	}
	if err := release.CheckIdentity(identity); err != nil {
		return login, usageErrorf("--identity: %v", err)
	}
	login.Identity, err = filepath.Abs(identity)
	return login, err
}

func (a *app) runRelease(ctx context.Context, opts release.Options, login host.SSHOptions) error {
	local := host.NewLocal(a.layout)
	self, master, err := local.ReadNames()
	if err != nil {
		return err
	}
	if self != master {
		return release.NotMasterError(master)
	}

	closeConn := func() {}
	defer func() { closeConn() }()

	open, err := release.Run(ctx, release.Env{
		Self:    self,
		Local:   local,
		Lock:    local.Lock,
		Confirm: a.requireConfirmation,
		Print:   a.printData,
		Connect: func(cfg ganeti.Config) map[cluster.Name]ganeti.Machine { return host.Connect(cfg, local, self, login) },
		Dial: func(cfg ganeti.Config) release.Cluster {
			conn := rolesync.Dial(cfg, login, rolesync.AsRoot)
			closeConn = conn.Close
			return release.Client{Master: conn, Here: client.New(a.layout)}
		},
	}, opts)
	return cmp.Or(err, a.reportUnreleased(open, formatReleaseCommand(opts, login.Identity)))
}

// reportUnreleased prints the problems that kept "rolekey ganeti release" from finishing. It tells the
// user to retry with the given command line, and returns an error with exit code 3. If the list of
// problems is empty, it returns nil.
func (a *app) reportUnreleased(open []release.Open, again string) error {
	if len(open) == 0 {
		return nil
	}
	for _, o := range open {
		a.printWarning("Open: %s: %s", cmp.Or(string(o.Node), "cluster"), o.Text)
		if o.Remedy != "" {
			a.printWarning("  hint: %s", o.Remedy)
		}
	}
	a.printWarning("The release is not complete. When that is corrected, run on Ganeti's master:\n  %s", again)
	return &console.ExitError{Code: console.ExitPending, Text: ""}
}

// formatReleaseCommand returns the shell command that reruns an incomplete "rolekey ganeti release".
func formatReleaseCommand(opts release.Options, identity string) string {
	command := "rolekey ganeti release"
	if identity != "" {
		command += " --identity " + safetext.QuoteWordAlways(identity)
	}
	if opts.KeysBy != "" {
		command += " --keys-by=" + string(opts.KeysBy)
	}
	if opts.Leave {
		command += " --leave"
	}
	return command
}
