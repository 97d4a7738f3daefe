package command

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/tools/cli"
	"rolekey/tools/console"
	"rolekey/tools/ganeti"
	"rolekey/tools/ganeti/adopt"
	"rolekey/tools/ganeti/host"
)

func init() { subcommands = append(subcommands, (*app).newAdoptCommand) }

func (a *app) newAdoptCommand() *cobra.Command {
	var f adoptFlags
	cmd := &cobra.Command{
		Use:   "adopt --recovery-recipient KEY",
		Short: "Take over root's SSH keys and host keys from Ganeti",
		Example: `  rolekey ganeti adopt --recovery-recipient alice.pub --dry-run
  rolekey ganeti adopt --recovery-recipient alice.pub
  rolekey ganeti adopt --recovery-recipient alice.pub --people-only --admin alice --ssh-key alice.pub`,
		Args: refuseArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			opts, err := f.readOptions(a.In, time.Now())
			if err != nil {
				return err
			}
			warnOfEmergencyKeys(a.Err, opts.Admin)

			adopter, err := a.newAdopter(opts)
			if err != nil {
				return err
			}
			return a.runAdoption(cmd.Context(), adopter, f)
		},
	}

	f.addFlags(cmd)
	a.addJSONFlag(cmd)
	return cmd
}

func (a *app) newAdopter(opts adopt.Options) (*adopt.Adopter, error) {
	local := host.NewLocal(a.layout)
	ssh := host.SSHOptions{Layout: a.layout}
	self, master, err := local.ReadNames()
	if err != nil {
		return nil, err
	}
	if self != master {
		return nil, adopt.RefuseOtherMaster(master)
	}

	return &adopt.Adopter{
		Options:      opts,
		Self:         self,
		Local:        local,
		Master:       adopt.DialedMaster{SSH: ssh},
		Connect:      func(cfg ganeti.Config) map[cluster.Name]ganeti.Machine { return host.Connect(cfg, local, self, ssh) },
		CheckVersion: host.CheckVersion,
		Announce:     a.announceStep,
		Backoff:      task.Backoff{First: 500 * time.Millisecond, Max: 8 * time.Second},
		Lock: func(ctx context.Context) (func(), error) {
			if err := local.UndoDrain(ctx); err != nil { // an interrupted run may have left Ganeti's queue drained
				return nil, err
			}
			return local.Lock(ctx)
		},
	}, nil
}

// adoptionJSON is the JSON output of "rolekey ganeti adopt".
type adoptionJSON struct {
	adopt.Plan
	DryRun  bool          `json:"dry_run"`
	Changed bool          `json:"changed"`
	Result  *adopt.Result `json:"result"`          // null if the adoption was not started
	Error   string        `json:"error,omitempty"` // why the adoption did not finish
}

func (a *app) runAdoption(ctx context.Context, adopter *adopt.Adopter, f adoptFlags) error {
	plan, err := adopter.MakePlan(ctx)
	if err != nil {
		return err
	}

	asks := len(plan.Steps) > 0 && !f.dryRun && !f.force
	a.showAdoptionPlan(plan, asks, f.dryRun)

	report := adoptionJSON{Plan: plan, DryRun: f.dryRun}
	if len(plan.Problems) > 0 {
		a.printProblems(plan.Problems)
		return a.endAdoption(report, &console.ExitError{Code: console.ExitFailed, Text: "Failure: Ganeti cannot be adopted like this. Nothing was changed."})
	}
	if f.dryRun {
		return a.endAdoption(report, nil)
	}

	if asks {
		if err := a.requireConfirmation("Continue?"); err != nil {
			return err
		}
	}
	return a.applyAdoption(ctx, adopter, report)
}

func (a *app) applyAdoption(ctx context.Context, adopter *adopt.Adopter, report adoptionJSON) error {
	result, err := adopter.Apply(ctx)
	report.Result = &result
	report.Changed = len(result.Steps) > 0
	if err != nil {
		report.Error = err.Error()
		if refused := (*adopt.RefusedError)(nil); errors.As(err, &refused) {
			report.Problems = refused.Problems
		}
		return a.endAdoption(report, a.explainUnfinished(err))
	}

	a.showAdoptionResult(result)
	if len(result.Open) > 0 {
		err = &console.ExitError{Code: console.ExitPending, Text: "Ganeti is adopted, but the points above are open. See rolekey cluster verify."}
	}
	return a.endAdoption(report, err)
}

// explainUnfinished prints err, the reason why the adoption stopped partway. It returns an error that
// carries the exit code and tells the user how to continue.
func (a *app) explainUnfinished(err error) error {
	code := console.ExitFailed
	if refused := (*adopt.RefusedError)(nil); errors.As(err, &refused) {
		a.printProblems(refused.Problems)
		if refused.Cleanup != nil {
			a.printWarning("The pins could not be removed: %v", refused.Cleanup)
		}
	} else {
		code = cli.Report(a.Err, err)
	}
	return &console.ExitError{Code: code, Text: "The adoption is not finished. Run the command again; rolekey ganeti release reverses it."}
}

func (a *app) endAdoption(report adoptionJSON, err error) error {
	if !a.asJSON {
		return err
	}
	if lost := a.printJSON(report); lost != nil {
		return fmt.Errorf("report the adoption: %w", lost)
	}
	return err
}
