package people

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/input/teamfile"
	"rolekey/internal/safetext"
	"rolekey/tools/internal/cli/core"
)

// TeamRefused is the JSON of an admin apply that has failed.
type TeamRefused struct {
	Error      string       `json:"error"`
	NotRevoked []keptAccess `json:"not_revoked"`      // null: not known
	Unread     []string     `json:"unread,omitempty"` // people whose tables were not compared
}

const nothingApplied = "Nothing was applied, and nobody was removed."

// explainRefusedTeam adds to the failure of admin apply who keeps the access that the file takes away.
// file is nil if it cannot be parsed.
func explainRefusedTeam(ctx context.Context, a *core.App, file *teamfile.File, cause error) error {
	if ctx.Err() != nil {
		return cause
	}

	var out TeamRefused
	if !core.MayLackMaster(cause) && cluster.CodeOf(cause) != cluster.CodeNotFound { // these leave open what a job has done
		a.AddAdvice("%s", nothingApplied)
	}

	if file != nil && (!core.MayLackMaster(cause) || isAnsweredHere(a)) {
		if t, err := fetchLosses(ctx, a, file); err == nil {
			out.NotRevoked = listKeptAccess(a, t.losses, nil)
			out.Unread = t.selectMembers(file.Unread)
			a.Deniable = listLeavers(t.losses, a.Deniable)
		}
	}

	switch {
	case out.NotRevoked == nil:
		a.AddAdvice("It is not known whose access the file would revoke. To remove a person without the file: %s",
			formatAdminCommand(a, []string{"remove", "NAME"}))
	case len(out.NotRevoked) > 0:
		a.AddAdvice("%s", formatKeptAccess(out.NotRevoked))
	case len(out.Unread) == 0:
		a.AddAdvice("The file takes nobody's access away.")
	}
	if len(out.Unread) > 0 {
		a.AddAdvice("These tables cannot be read, and may take access away, too: %s", safetext.Line(strings.Join(out.Unread, ", ")))
	}

	return reportTeamError(a, out, cause)
}

// reportTeamError prints the JSON of a failure, and returns its cause.
func reportTeamError(a *core.App, out TeamRefused, cause error) error {
	out.Error = cause.Error()
	if coded, ok := errors.AsType[*cluster.Error](cause); ok {
		out.Error = core.ExtractMessage(cause, coded)
	}
	if a.AsJSON {
		_ = a.PrintJSON(out) // the cause matters more
	}
	return cause
}

// isAnsweredHere reports whether this node answers reads, so that they wait for no master.
func isAnsweredHere(a *core.App) bool { return a.GetUnconfirmed() != nil }

// listLeavers returns the people who lose all access, or else the given names.
func listLeavers(losses []teamfile.Loss, otherwise []string) (names []string) {
	for _, l := range losses {
		if l.After == nil {
			names = append(names, l.Before.Name)
		}
	}
	if len(names) == 0 {
		return otherwise
	}
	return names
}

func formatKeptAccess(list []keptAccess) string {
	text := "These people still have access that the file takes away. If the file is right, the commands take it:"
	for _, k := range list {
		text += fmt.Sprintf("\n  %s: %s\n    %s", safetext.Line(k.Name), safetext.Line(k.Access), safetext.Line(k.Command))
	}
	return text
}
