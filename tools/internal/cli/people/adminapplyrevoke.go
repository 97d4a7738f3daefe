package people

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/internal/input/teamfile"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/internal/cli/core"
	"rolekey/tools/internal/cli/jobrun"
)

// lossFilters select the losses that --revoke-only asks for, until the master accepts them. So a
// refused change of somebody who stays, such as that of the last key, holds up no removal.
var lossFilters = []func(teamfile.Loss) bool{
	func(teamfile.Loss) bool { return true },
	func(l teamfile.Loss) bool {
		return !l.IsListed || l.After != nil && len(l.After.Keys) > 0 && l.After.Recipient == l.Before.Recipient && slices.Equal(l.After.On, l.Before.On)
	},
	func(l teamfile.Loss) bool { return !l.IsListed },
}

// submitLosses sends the cluster's own list without what the file takes away. The error is that for all losses.
func submitLosses(ctx context.Context, a *core.App, f *teamFlags, file *teamfile.File) (out teamApplied, err error) {
	t, err := fetchLosses(ctx, a, file)
	if err != nil {
		return out, err
	}
	team := wire.Team{Version: cmp.Or(f.version, t.version)}
	var refusal *cluster.Error
	for _, isSelected := range lossFilters {
		losses := slices.DeleteFunc(slices.Clone(t.losses), func(l teamfile.Loss) bool { return !isSelected(l) })
		if refusal != nil && len(losses) == 0 {
			break
		}
		team.People = teamfile.ApplyLosses(t.members, losses)
		if len(t.members) == 0 { // the master refuses an empty list, and adds nobody for an empty table
			team.People = []teamfile.Person{{Name: file.People[0].Name}}
		}
		if out.TeamPlan, err = sendTeam(ctx, a, f, wire.TeamApply{Team: team}); err == nil {
			out.NotRevoked = listKeptAccess(a, t.losses, losses)
			if refusal != nil {
				out.Warnings = append(out.Warnings, "Only a part of the access is taken away, because the whole was refused: "+refusal.Message)
			}
			return out, nil
		}
		refused, ok := errors.AsType[*cluster.Error](err)
		if !ok || refused.Code != cluster.CodeConflict && refused.Code != cluster.CodeBadFormat {
			return out, err
		}
		refusal = cmp.Or(refusal, refused)
	}
	return out, addLines(file, refusal)
}

// convertKeptAccess returns what --revoke-only has left. Each person is a cause of its own, so that
// all commands are displayed. These have the options that reach the cluster already.
func convertKeptAccess(kept []keptAccess, s jobrun.Submission) (list finding.List) {
	for _, k := range kept {
		list = append(list, finding.Finding{
			Code: "access-kept", Severity: finding.Warning, People: []string{k.Name}, Advisory: s.DryRun,
			Text:     k.Name + " still has what the file takes away: " + k.Access,
			Remedies: []finding.Remedy{{Condition: "if the file is right", Command: k.Command}},
		})
	}
	return list
}
