package people

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/input/rapiusers"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/tools/internal/apiclient"
	"rolekey/tools/internal/cli/core"
	"rolekey/tools/internal/cli/jobrun"
	"rolekey/tools/internal/output"
)

// importedUser is the request for one line of a users file.
type importedUser struct {
	line  int
	path  string
	body  wire.UserSet
	isNew bool
}

// planImport puts new users first. Only they can exceed a limit, and only they can be taken back.
func planImport(existing []wire.User, users []rapiusers.Line, hashes []cluster.Secret) []importedUser {
	var added, replaced []importedUser
	names := listUserNames(existing)
	for i, u := range users {
		r := importedUser{u.Number, buildUserPath(u.Name), wire.UserSet{Permission: u.Permission, Hash: hashes[i].Reveal()}, !slices.Contains(names, u.Name)}
		if r.isNew {
			added = append(added, r)
		} else {
			replaced = append(replaced, r)
		}
	}
	return append(added, replaced...)
}

// storeUsers stores all users or none, as long as the cluster has a master. Each user is an entry of the log.
func storeUsers(ctx context.Context, a *core.App, users []importedUser) error {
	if err := checkUsers(ctx, a, users); err != nil {
		a.AddAdvice("Nothing was changed.")
		return err
	}
	ctx = context.WithoutCancel(ctx)
	progress := output.NewScreen(a.Notes)
	for i, u := range users {
		progress.SetStatus(fmt.Sprintf("Storing users: %d of %d", i, len(users)))
		err := apiclient.Retry(ctx, func(bool) error {
			err := jobrun.ChangeLogin(ctx, a, http.MethodPut, u.path, u.body)
			if code := cluster.CodeOf(err); code == cluster.CodeNoQuorum || code == cluster.CodeUnavailable || code == cluster.CodeBusy {
				return apiclient.MarkRetryable(err, apiclient.JobLimit)
			}
			return err
		})
		if progress.ClearStatus(); err != nil {
			undoImport(ctx, a, users[:i], u, err)
			return fmt.Errorf("line %d: %w", u.line, err)
		}
	}
	return nil
}

// checkUsers makes the checks of the client and the master for each user, and stores none.
func checkUsers(ctx context.Context, a *core.App, users []importedUser) error {
	level, err := a.FetchFeatureLevel(ctx)
	if err != nil {
		return err
	}
	for _, u := range users {
		err := a.Client.CheckSendable([]byte(u.path))
		if err == nil && level >= state.LevelScopes { // an earlier master may ignore that it is a dry run
			err = a.Client.Call(ctx, http.MethodPut, jobrun.Submission{DryRun: true}.AddQuery(u.path), u.body, nil)
		}
		if err != nil {
			return fmt.Errorf("line %d: %w", u.line, err)
		}
	}
	return ctx.Err()
}

// undoImport removes the new ones of the stored users, and says what is left.
func undoImport(ctx context.Context, a *core.App, stored []importedUser, failed importedUser, cause error) {
	var left []string
	hasMaster := !core.MayLackMaster(cause)
	for _, u := range stored {
		if u.isNew && hasMaster {
			if hasMaster = jobrun.ChangeLogin(ctx, a, http.MethodDelete, u.path, nil) == nil; hasMaster {
				continue
			}
		}
		left = append(left, strconv.Itoa(u.line))
	}
	if core.MayLackMaster(cause) {
		left = append(left, fmt.Sprintf("perhaps %d", failed.line))
	}
	if len(left) == 0 {
		a.AddAdvice("Nothing was changed.")
		return
	}
	a.AddAdvice("Only the users in these lines were imported: %s. Repeat the command on the master to import all.", strings.Join(left, ", "))
}
