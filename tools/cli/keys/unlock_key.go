package keys

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"filippo.io/age"
	"github.com/spf13/cobra"

	"rolekey/internal/safetext"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/cli/core"
	"rolekey/tools/console"
)

// NewUnlockKeyCommand returns the command "gnt-cluster unlock-key".
func NewUnlockKeyCommand(a *core.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "unlock-key",
		Short:   "Manage the shared key that unlocks all master candidates",
		Example: "  gnt-cluster unlock-key new --help",
		Args:    core.ExactArgs(0),
		RunE:    func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}

	var dryRun bool
	create := &cobra.Command{
		Use:   "new",
		Short: "Create a new unlock key and print it once",
		Example: `  gnt-cluster unlock-key new | lpr
  gnt-cluster unlock-key new | age -p >unlock-key.age`,
		Args: core.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error { return newUnlockKey(cmd.Context(), a, dryRun) },
	}
	create.Flags().BoolVar(&dryRun, "dry-run", false, "show what would be done, but create no key and change nothing")

	cmd.AddCommand(create)
	return cmd
}

func newUnlockKey(ctx context.Context, a *core.App, dryRun bool) error {
	var info wire.Info
	var usable wire.LockProof
	err := a.Client.Get(ctx, "/2/info", &info)
	if err == nil {
		// This request only serves to fail early, before a new key is printed. Like the replacement of
		// the unlock key, it is refused over the remote API, on a node other than the master, and at
		// too low a feature level.
		err = a.Client.Call(ctx, "POST", "/2/lock/proof", nil, &usable)
	}
	if err != nil {
		return err
	}

	if dryRun {
		a.PrintResult("Dry run: would create an unlock key for %s, which replaces any earlier one.", info.Name)
		return nil
	}

	key, err := age.GenerateX25519Identity()
	if err != nil {
		return fmt.Errorf("make unlock key: %w", err)
	}

	text := fmt.Sprintf("# Unlocks the master candidates of %s. Made: %s\n# public key: %s\n%s\n",
		info.Name, a.Now().UTC().Format(time.RFC3339), key.Recipient(), key)
	if err := printAndSync(a, text); err != nil {
		return fmt.Errorf("the unlock key cannot be written, and nothing was changed: %w", err)
	}
	a.PrintWarning("This key is shown only once. Keep it in a safe outside the cluster, on paper or encrypted.")

	err = putLock(ctx, a, core.Submission{}, wire.LockSet{Shared: key.Recipient().String()})
	if pending := (*console.ExitError)(nil); err != nil && (!errors.As(err, &pending) || pending.Code != console.ExitPending) {
		warnIfUnused(a, err)
	}
	return err
}

// warnIfUnused tells the user after an error whether to keep the unlock key that was just printed. If
// the change was refused, the key is certainly unused. After other errors, the job may still be
// running, or may have failed after committing the change. The printed key may then be the only one
// that unlocks the cluster.
func warnIfUnused(a *core.App, err error) {
	if errors.As(err, new(*core.PrereqError)) || errors.As(err, new(core.HooksError)) {
		a.PrintWarning("The printed key is not in use: destroy it.")
		return
	}
	a.PrintWarning("The printed key may be in use. Keep it, and the key before it, until this command has succeeded: run it again.")
}

// printAndSync writes the given text to standard output. No other copy of the text exists. If the
// output is a regular file, printAndSync therefore syncs the file, so that success means that the text
// is on disk.
func printAndSync(a *core.App, text string) error {
	if _, err := io.Copy(a.Out, strings.NewReader(text)); err != nil {
		return err
	}
	f, ok := safetext.Raw(a.Out).(*os.File)
	if !ok {
		return nil
	}
	if i, err := f.Stat(); err != nil || !i.Mode().IsRegular() {
		return err
	}
	return f.Sync()
}
