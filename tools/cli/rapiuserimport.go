package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"rolekey/cluster"
	"rolekey/internal/input/pubkeys"
	"rolekey/internal/input/rapiusers"
	"rolekey/internal/input/usertext"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/internal/output"
)

// maxUsersFile limits the size of Ganeti's users file.
const maxUsersFile = 4 << 20

func (a *app) newRAPIUserImportCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "import FILE",
		Short: "Import the users of Ganeti's users file",
		Long: `Reads Ganeti's users file for the remote API, with name, password and options on each
line. Cleartext passwords and {HA1} hashes become bcrypt hashes; the options read and
write become permissions. The command checks all lines first. If it cannot import one,
it changes nothing, and prints each reason. It accepts a password that is too short for
a new user, with a warning. It replaces users who exist already.

Once it has begun to store users, a signal does not stop it. If the cluster loses its master
meanwhile, the command names the lines that it has stored; repeat it then.

The command does not change the file. Cleartext passwords in it are still valid here.`,
		Example: "  gnt-cluster rapi-user import /var/lib/ganeti/rapi/users",
		Args:    exactArgs(1),
		RunE:    func(cmd *cobra.Command, args []string) error { return a.importUsers(cmd.Context(), args[0]) },
	}
}

// importUsers hashes all passwords before it stores the first, so that an interruption during
// that slow part changes nothing.
func (a *app) importUsers(ctx context.Context, path string) error {
	users, warnings, err := a.readUsers(path)
	if err != nil {
		return err
	}
	var existing []wire.User
	if err := a.client.Get(ctx, "/2/users", &existing); err != nil {
		return err
	}
	all, err := checkRoomForUsers(existing, users)
	if err != nil {
		return err
	}
	hashes, err := a.hashPasswords(ctx, users)
	if err != nil {
		return err
	}
	if err := a.storeUsers(ctx, planImport(existing, users, hashes)); err != nil {
		return err
	}
	a.warnOfSimilarUsers(all)
	for _, w := range warnings {
		a.printWarning("%s: it is easy to guess; gnt-cluster rapi-user passwd sets a new one", w)
	}
	if len(users) == 0 {
		a.printWarning("%s lists no users.", path)
	}
	a.printNote("Imported %d users.", len(users))
	return nil
}

func (a *app) readUsers(path string) (users []rapiusers.Line, warnings []string, err error) {
	text, err := usertext.Read(path, a.openInput(), maxUsersFile)
	if err != nil {
		return nil, nil, fmt.Errorf("read users: %w", err)
	}
	defer clear(text)
	if pubkeys.IsPrivate(text) {
		return nil, nil, usageErrorf("%s is a private key: want a file with a user on each line", path)
	}
	users, warnings, problems := rapiusers.ReadLines(text)
	if len(problems) > 0 {
		return nil, nil, &exitError{ExitFailed, "Nothing was changed:\n  " + strings.Join(problems, "\n  ")}
	}
	return users, warnings, nil
}

// checkRoomForUsers returns the names of these users and of those who exist. It refuses more than
// the cluster can hold.
func checkRoomForUsers(existing []wire.User, users []rapiusers.Line) ([]string, error) {
	names := listUserNames(existing)
	for _, u := range users {
		names = append(names, u.Name)
	}
	slices.Sort(names)
	if names = slices.Compact(names); len(names) > rapiusers.MaxUsers {
		return nil, usageErrorf("The cluster would have %d users, and the limit is %d; nothing was changed.", len(names), rapiusers.MaxUsers)
	}
	return names, nil
}

func (a *app) hashPasswords(ctx context.Context, users []rapiusers.Line) ([]cluster.Secret, error) {
	progress := output.NewScreen(a.notes)
	defer progress.ClearStatus()
	hashes := make([]cluster.Secret, len(users))
	for i, u := range users {
		if ctx.Err() != nil {
			return nil, &exitError{ExitFailed, "Interrupted; nothing was changed."}
		}
		progress.SetStatus(fmt.Sprintf("Hashing passwords: %d of %d", i, len(users)))
		var err error
		if hashes[i], err = u.HashPassword(); err != nil {
			return nil, fmt.Errorf("line %d: %w", u.Number, err)
		}
	}
	return hashes, nil
}
