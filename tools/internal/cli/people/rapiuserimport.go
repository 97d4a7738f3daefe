package people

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
	"rolekey/tools/internal/cli/core"
	"rolekey/tools/internal/output"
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

// importUsers hashes all passwords before it stores the first, so that an interruption during
// that slow part changes nothing.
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
	text, err := usertext.Read(path, a.OpenInput(), MaxUsersFile)
	if err != nil {
		return nil, nil, fmt.Errorf("read users: %w", err)
	}
	defer clear(text)
	if pubkeys.IsPrivate(text) {
		return nil, nil, core.UsageErrorf("%s is a private key: want a file with a user on each line", path)
	}
	users, warnings, problems := rapiusers.ReadLines(text)
	if len(problems) > 0 {
		return nil, nil, &core.ExitError{Code: core.ExitFailed, Text: "Nothing was changed:\n  " + strings.Join(problems, "\n  ")}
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
		return nil, core.UsageErrorf("The cluster would have %d users, and the limit is %d; nothing was changed.", len(names), rapiusers.MaxUsers)
	}
	return names, nil
}

func hashPasswords(ctx context.Context, a *core.App, users []rapiusers.Line) ([]cluster.Secret, error) {
	progress := output.NewScreen(a.Notes)
	defer progress.ClearStatus()
	hashes := make([]cluster.Secret, len(users))
	for i, u := range users {
		if ctx.Err() != nil {
			return nil, &core.ExitError{Code: core.ExitFailed, Text: "Interrupted; nothing was changed."}
		}
		progress.SetStatus(fmt.Sprintf("Hashing passwords: %d of %d", i, len(users)))
		var err error
		if hashes[i], err = u.HashPassword(); err != nil {
			return nil, fmt.Errorf("line %d: %w", u.Number, err)
		}
	}
	return hashes, nil
}
