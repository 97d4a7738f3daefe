package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/input/teamfile"
	"rolekey/internal/safetext"
)

// teamRefused is the JSON of an admin apply that has failed.
type teamRefused struct {
	Error      string       `json:"error"`
	NotRevoked []keptAccess `json:"not_revoked"`      // null: not known
	Unread     []string     `json:"unread,omitempty"` // people whose tables were not compared
}

const nothingApplied = "Nothing was applied, and nobody was removed."

// explainRefusedTeam adds to the failure of admin apply who keeps the access that the file takes away.
// file is nil if it cannot be parsed.
func (a *app) explainRefusedTeam(ctx context.Context, file *teamfile.File, cause error) error {
	if ctx.Err() != nil {
		return cause
	}
	out := teamRefused{Error: cause.Error()}
	if coded, ok := errors.AsType[*cluster.Error](cause); ok {
		out.Error = extractMessage(cause, coded)
	}
	if !mayLackMaster(cause) && cluster.CodeOf(cause) != cluster.CodeNotFound { // these leave open what a job has done
		a.addAdvice("%s", nothingApplied)
	}
	if file != nil && (!mayLackMaster(cause) || a.isAnsweredHere()) {
		if t, err := a.fetchLosses(ctx, file); err == nil {
			out.NotRevoked, out.Unread = a.listKeptAccess(t.losses, nil), t.selectMembers(file.Unread)
			a.deniable = listLeavers(t.losses, a.deniable)
		}
	}
	switch {
	case out.NotRevoked == nil:
		a.addAdvice("It is not known whose access the file takes away. To remove a person without the file: %s", a.formatAdminCommand([]string{"remove", "NAME"}))
	case len(out.NotRevoked) > 0:
		a.addAdvice("%s", formatKeptAccess(out.NotRevoked))
	case len(out.Unread) == 0:
		a.addAdvice("The file takes nobody's access away.")
	}
	if len(out.Unread) > 0 {
		a.addAdvice("These tables cannot be read, and may take access away, too: %s", safetext.Line(strings.Join(out.Unread, ", ")))
	}
	if a.asJSON {
		_ = a.printJSON(out) // the cause matters more
	}
	return cause
}

// isAnsweredHere reports whether this node answers reads, so that they wait for no master.
func (a *app) isAnsweredHere() bool { return a.getUnconfirmed() != nil }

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
