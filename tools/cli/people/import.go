package people

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"rolekey/cluster"
	"rolekey/internal/input/pubkeys"
	"rolekey/internal/input/rapiusers"
	"rolekey/internal/input/usertext"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/cli/core"
	"rolekey/tools/client"
	"rolekey/tools/console"
)

// MaxUsersFile limits the size of Ganeti's users file.
const MaxUsersFile = 4 << 20

func newRAPIUserImportCommand(a *core.App) *cobra.Command {
	return &cobra.Command{
		Use:     "import FILE",
		Short:   "Import users from a Ganeti users file",
		Example: "  gnt-cluster rapi-user import /var/lib/ganeti/rapi/users",
		Args:    core.ExactArgs(1),
		RunE:    func(cmd *cobra.Command, args []string) error { return importUsers(cmd.Context(), a, args[0]) },
	}
}

// importUsers imports the remote API users from the Ganeti users file at path. It hashes all passwords
// before it stores the first user, so that an interruption during the slow hashing changes nothing.
func importUsers(ctx context.Context, a *core.App, path string) error {
	users, warnings, err := readUsers(a, path)
	if err != nil {
		return err
	}

	var existing []wire.User
	if err := a.Client.Get(ctx, "/2/users", &existing); err != nil {
		return err
	}

	all, err := checkRoomForUsers(existing, users)
	if err != nil {
		return err
	}

	hashes, err := hashPasswords(ctx, a, users)
	if err != nil {
		return err
	}

	if err := storeUsers(ctx, a, planImport(existing, users, hashes)); err != nil {
		return err
	}

	warnOfSimilarUsers(a, all)
	for _, w := range warnings {
		a.PrintWarning("%s: it is easy to guess; gnt-cluster rapi-user passwd sets a new one", w)
	}
	if len(users) == 0 {
		a.PrintWarning("%s lists no users.", path)
	}

	a.PrintNote("Imported %d users.", len(users))
	return nil
}

func readUsers(a *core.App, path string) (users []rapiusers.Line, warnings []string, err error) {
	text, err := usertext.Read(path, a.In, MaxUsersFile)
	if err != nil {
		return nil, nil, fmt.Errorf("read users: %w", err)
	}
	defer clear(text)

	if pubkeys.IsPrivate(text) {
		return nil, nil, console.UsageErrorf("%s is a private key: want a file with a user on each line", path)
	}

	users, warnings, problems := rapiusers.ReadLines(text)
	if len(problems) > 0 {
		return nil, nil, &console.ExitError{Code: console.ExitFailed, Text: "Nothing was changed:\n  " + strings.Join(problems, "\n  ")}
	}
	return users, warnings, nil
}

// checkRoomForUsers returns the names of all users that the cluster would have after the import, or an
// error if there would be more than rapiusers.MaxUsers.
func checkRoomForUsers(existing []wire.User, users []rapiusers.Line) ([]string, error) {
	names := listUserNames(existing)
	for _, u := range users {
		names = append(names, u.Name)
	}
	slices.Sort(names)
	names = slices.Compact(names)
	if len(names) > rapiusers.MaxUsers {
		return nil, console.UsageErrorf("The cluster would have %d users, and the limit is %d; nothing was changed.", len(names), rapiusers.MaxUsers)
	}
	return names, nil
}

func hashPasswords(ctx context.Context, a *core.App, users []rapiusers.Line) ([]cluster.Secret, error) {
	progress := console.NewScreen(a.Notes)
	defer progress.ClearStatus()

	hashes := make([]cluster.Secret, len(users))
	for i, u := range users {
		if ctx.Err() != nil {
			return nil, &console.ExitError{Code: console.ExitFailed, Text: "Interrupted; nothing was changed."}
		}

		progress.SetStatus(fmt.Sprintf("Hashing passwords: %d of %d", i, len(users)))
		var err error
		if hashes[i], err = u.HashPassword(); err != nil {
			return nil, fmt.Errorf("line %d: %w", u.Number, err)
		}
	}
	return hashes, nil
}

// importedUser holds the API request that stores the user from one line of a users file.
type importedUser struct {
	line  int
	name  string
	body  wire.UserSet
	isNew bool
}

// planImport returns one request for each user to import. New users come first, so that a failure is
// likely to happen while the import can still be undone. Only adding a user can exceed one of the
// cluster's limits, and overwriting an existing user cannot be undone.
func planImport(existing []wire.User, users []rapiusers.Line, hashes []cluster.Secret) []importedUser {
	var added, replaced []importedUser
	names := listUserNames(existing)
	for i, u := range users {
		r := importedUser{u.Number, u.Name, wire.UserSet{Permission: u.Permission, Hash: hashes[i].Reveal()}, !slices.Contains(names, u.Name)}
		if slices.ContainsFunc(existing, func(old wire.User) bool { return old.Name == u.Name && old.Exposed }) {
			r.body.Password = u.Password().Reveal()
		}

		if r.isNew {
			added = append(added, r)
		} else {
			replaced = append(replaced, r)
		}
	}
	return append(added, replaced...)
}

// storeUsers validates all users and then stores them one by one, since each user needs a separate raft
// log entry. After a failure, it removes the newly added users again, to keep the import
// all-or-nothing. This rollback works only while the cluster has a master.
func storeUsers(ctx context.Context, a *core.App, users []importedUser) error {
	if err := checkUsers(ctx, a, users); err != nil {
		a.AddAdvice("Nothing was changed.")
		return err
	}

	ctx = context.WithoutCancel(ctx)
	progress := console.NewScreen(a.Notes)
	for i, u := range users {
		progress.SetStatus(fmt.Sprintf("Storing users: %d of %d", i, len(users)))
		err := client.Retry(ctx, func(bool) error {
			err := storeUser(ctx, a, u.name, u.body)
			if code := cluster.CodeOf(err); code == cluster.CodeNoQuorum || code == cluster.CodeUnavailable || code == cluster.CodeBusy {
				return client.MarkRetryable(err, client.JobLimit)
			}
			return err
		})
		progress.ClearStatus()
		if err != nil {
			undoImport(ctx, a, users[:i], u, err)
			return fmt.Errorf("line %d: %w", u.line, err)
		}
	}
	return nil
}

// checkUsers validates each user without storing any, first in the client and then with a dry run on
// the master.
func checkUsers(ctx context.Context, a *core.App, users []importedUser) error {
	for _, u := range users {
		err := a.Client.CheckSendable([]byte(buildUserPath(u.name)))
		if err == nil {
			err = a.Client.Call(ctx, http.MethodPut, core.Submission{DryRun: true}.AddQuery(buildUserPath(u.name)), u.body, nil)
		}
		if err != nil {
			return fmt.Errorf("line %d: %w", u.line, err)
		}
	}
	return ctx.Err()
}

// undoImport cleans up after a failed import. It tries to remove the users that the import has added,
// and reports which lines of the users file remain imported. The parameters stored, failed and
// cause are the users stored so far, the user that could not be stored, and the error for that
// user.
func undoImport(ctx context.Context, a *core.App, stored []importedUser, failed importedUser, cause error) {
	var left []string
	hasMaster := !core.MayLackMaster(cause)
	for _, u := range stored {
		if u.isNew && hasMaster {
			hasMaster = core.ChangeLogin(ctx, a, http.MethodDelete, buildUserPath(u.name), nil) == nil
			if hasMaster {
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
