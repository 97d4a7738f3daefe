package people

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/input/teamfile"
	"rolekey/internal/safetext"
	"rolekey/tools/cli/core"
)

// TeamRefused is the JSON output of a failed "admin apply".
type TeamRefused struct {
	Error      string       `json:"error"`
	NotRevoked []keptAccess `json:"not_revoked"`      // access that the file would have revoked; null if unknown
	Unread     []string     `json:"unread,omitempty"` // people whose TOML tables could not be read and compared
}

const nothingApplied = "Nothing was applied, and nobody was removed."

// explainRefusedTeam reports that "admin apply" has failed with the given error, and returns that
// error. It also tells the user which of the team file's revocations have not taken effect. The
// argument file is nil if the team file could not be parsed.
func explainRefusedTeam(ctx context.Context, a *core.App, file *teamfile.File, cause error) error {
	if ctx.Err() != nil {
		return cause
	}

	var out TeamRefused
	// Say that nothing was applied only if that is certain. If the master may be gone, or after a "not
	// found" error, it is unknown what the job has done.
	if !core.MayLackMaster(cause) && cluster.CodeOf(cause) != cluster.CodeNotFound {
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

	suggestsCommand := out.NotRevoked == nil || len(out.NotRevoked) > 0
	if suggestsCommand && a.Client.IsRemote() {
		a.AddAdvice("The remote API does not change administrators, so run this as root on the master.")
	}

	return reportTeamError(a, out, cause)
}

// reportTeamError returns the given error unchanged. With --json, it first prints the given result,
// with the error's message in the field Error.
func reportTeamError(a *core.App, out TeamRefused, cause error) error {
	out.Error = cause.Error()
	if coded, ok := errors.AsType[*cluster.Error](cause); ok {
		out.Error = core.ExtractMessage(cause, coded)
	}
	if a.AsJSON {
		_ = a.PrintJSON(out) // returning cause matters more than a print error
	}
	return cause
}

// isAnsweredHere reports whether this node answers read requests from its own copy of the state, so
// that reads do not wait for a master.
func isAnsweredHere(a *core.App) bool { return a.GetUnconfirmed() != nil }

// listLeavers returns the names of the people who lose all access through the given revocations. If
// there are no such people, the parameter otherwise is returned as a fallback.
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
