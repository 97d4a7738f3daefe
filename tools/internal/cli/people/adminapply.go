package people

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"rolekey/cluster"
	"rolekey/internal/finding/legacy"
	"rolekey/internal/input/teamfile"
	"rolekey/internal/input/usertext"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/tools/internal/cli/core"
	"rolekey/tools/internal/cli/jobrun"
	"rolekey/tools/internal/jobend"
)

// maxTeamPlans is how often a file is planned while other jobs change the list first.
const maxTeamPlans = 3

// teamFlags are the flags of admin apply.
type teamFlags struct {
	accessFlags
	readmit []string
	assumed []string
	version string

	revokeOnly bool
}

func newAdminApplyCommand(a *core.App) *cobra.Command {
	var f teamFlags
	cmd := a.AddJSONFlag(&cobra.Command{
		Use:   "apply FILE",
		Short: "Add, change and remove administrators to match a team file",
		Example: `  gnt-cluster admin apply team.toml --dry-run
  gnt-cluster admin apply team.toml --json | jq .changed
  gnt-cluster admin apply team.toml --readmit bob
  gnt-cluster admin apply team.toml --revoke-only`,
		Args: core.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error { return applyTeamFile(cmd.Context(), a, &f, args[0]) },
	})
	f.s.AddFlags(cmd)
	f.addForceFlag(cmd)
	f.addClosingFlags(cmd)
	cmd.Flags().StringArrayVar(&f.readmit, "readmit", nil, "let PERSON get back a removed key or expired access (repeatable)")
	cmd.Flags().StringArrayVar(&f.assumed, "assume-node", nil, "with --dry-run: assume that the node with this full name has already joined (repeatable)")
	cmd.Flags().BoolVar(&f.revokeOnly, "revoke-only", false, "apply only the changes that take access away")
	cmd.Flags().StringVar(&f.version, "if-version", "", "fail unless the list of administrators is still at `VERSION`, which a dry run prints")
	return cmd
}

// applyTeamFile checks the options, reads the file and applies it.
func applyTeamFile(ctx context.Context, a *core.App, f *teamFlags, path string) error {
	if len(f.assumed) > 0 && (!f.s.DryRun || f.s.Submit || f.s.PrintID) {
		return core.UsageErrorf("--assume-node works only with --dry-run, and without --submit and --print-jobid")
	}
	if f.revokeOnly && len(f.readmit)+len(f.assumed) > 0 {
		return core.UsageErrorf("--revoke-only gives no access, so it does not work with --readmit or --assume-node")
	}
	a.Deniable = []string{core.AnyPerson}
	file, err := readTeamFile(a, path)
	if partial, ok := errors.AsType[*teamfile.PartialError](err); ok {
		file = partial.File
	}
	if err == nil {
		err = a.RequireLevel(ctx, "admin apply needs", state.LevelScopes)
	}
	if err != nil {
		return explainRefusedTeam(ctx, a, file, err)
	}
	for _, warning := range file.Warnings {
		a.PrintWarning("Warning: %s", warning)
	}
	if err := confirmTeamPlaces(ctx, a, &f.accessFlags, file.People); err != nil {
		return err
	}
	endsConnection := warnOfOwnKey(ctx, a, f.s, matchUnlistedKeys(file))
	return applyTeam(ctx, a, f, file, endsConnection)
}

func readTeamFile(a *core.App, path string) (*teamfile.File, error) {
	text, err := usertext.ReadBytes(path, a.OpenInput(), teamfile.MaxFile)
	if err != nil {
		return nil, fmt.Errorf("read the list of administrators: %w", err)
	}
	defer clear(text) // it may be a private key
	return teamfile.Parse(usertext.NameFile(path), text)
}

// applyTeam has the master plan a file and carry that out. If an earlier job changes the list in
// between, it begins again.
func applyTeam(ctx context.Context, a *core.App, f *teamFlags, file *teamfile.File, endsConnection bool) error {
	submit := submitTeam
	if f.revokeOnly {
		submit = submitLosses
	}
	for plans := 1; ; plans++ {
		out, err := submit(ctx, a, f, file)
		isApplied := false
		switch {
		case err != nil:
		case out.Job == 0:
			return reportUnchangedTeam(ctx, a, out, f.s)
		case f.s.Submit:
			return reportSubmittedTeam(ctx, a, out, f.s)
		default:
			err = jobrun.FollowJob(ctx, a, f.s, out.Job, func(e *jobend.Ending) error {
				isApplied = true
				return describeTeamJob(a, e, out, f.s)
			})
		}
		if isApplied {
			return err
		}
		isCutOff := endsConnection && cluster.CodeOf(err) == cluster.CodeUnavailable // perhaps before the answer
		if isCutOff {
			a.Deniable = nil
		}
		if mayStillRun := isCutOff || out.Job != 0 && core.MayLackMaster(err); mayStillRun {
			return reportTeamError(a, TeamRefused{}, err)
		}
		if !legacy.IsTeamOutdated(err.Error()) || f.version != "" || plans == maxTeamPlans {
			return explainRefusedTeam(ctx, a, file, err)
		}
		a.PrintNote("Another job has changed the list first. The file is compared with it again.")
	}
}

// submitTeam sends a file. An error about a part of it gets the line.
func submitTeam(ctx context.Context, a *core.App, f *teamFlags, file *teamfile.File) (out teamApplied, err error) {
	out.TeamPlan, err = sendTeam(ctx, a, f, wire.TeamApply{Team: wire.Team{People: file.People, Version: f.version}, Readmit: f.readmit, AssumeNodes: f.assumed})
	return out, addLines(file, err)
}

// addLines adds the path and the lines to the refusal of a file.
func addLines(file *teamfile.File, err error) error {
	if refusal, ok := errors.AsType[*cluster.Error](err); ok && refusal.Code == cluster.CodeConflict {
		located := *refusal
		located.Message = file.AddLines(refusal.Message)
		return &located
	}
	return err
}

func sendTeam(ctx context.Context, a *core.App, f *teamFlags, body wire.TeamApply) (plan wire.TeamPlan, err error) {
	err = a.Client.Call(ctx, http.MethodPut, f.s.AddQuery(f.addQuery(teamPath)), body, &plan)
	return plan, err
}
