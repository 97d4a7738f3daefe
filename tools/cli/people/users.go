package people

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"rolekey/cluster"
	"rolekey/internal/input/rapiusers"
	"rolekey/internal/input/usertext"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/tools/cli/core"
	"rolekey/tools/console"
)

// MaxPasswordFile limits the size of a file with a password.
const MaxPasswordFile = 64 << 10

// NewRAPIUserCommand returns the "gnt-cluster rapi-user" command.
func NewRAPIUserCommand(a *core.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "rapi-user",
		Short: "Manage the users of the remote API",
		Example: `  gnt-cluster rapi-user add dashboard --permission read
  gnt-cluster rapi-user import /var/lib/ganeti/rapi/users`,
	}
	for _, c := range []*cobra.Command{newRAPIUserPasswdCommand(a), newRAPIUserRemoveCommand(a)} {
		c.ValidArgsFunction = core.CompleteFromCluster(a, core.FetchUserNames)
		cmd.AddCommand(c)
	}
	cmd.AddCommand(newRAPIUserAddCommand(a), newRAPIUserListCommand(a), newRAPIUserImportCommand(a))
	return cmd
}

func buildUserPath(name string) string { return "/2/users/" + url.PathEscape(name) }

// passwordHint is the hint in usage errors that explains how to supply a password.
const passwordHint = "--password-file FILE, or type it when the command asks"

// addedUser is the JSON output of "rapi-user add".
type addedUser struct {
	Name       string             `json:"name"`
	Permission cluster.Permission `json:"permission"`
}

func newRAPIUserAddCommand(a *core.App) *cobra.Command {
	var file, permission string
	cmd := a.AddJSONFlag(&cobra.Command{
		Use:     "add NAME",
		Short:   "Add a user of the remote API",
		Example: "  gnt-cluster rapi-user add ansible --permission write --password-file ansible.pw",
		Args:    core.NameOnly("password", passwordHint),
		RunE: func(cmd *cobra.Command, args []string) error {
			var users []wire.User
			if err := a.Client.Get(cmd.Context(), "/2/users", &users); err != nil {
				return err
			}
			for _, u := range users {
				if u.Name == args[0] {
					return cluster.Errorf(cluster.CodeAlreadyExists, "the remote API already has a user %s", u.Name).
						WithHint("gnt-cluster rapi-user passwd changes the password")
				}
			}

			if err := setUser(a, cmd, wire.User{Name: args[0]}, cluster.Permission(permission), file); err != nil {
				return err
			}

			warnOfSimilarUsers(a, append(listUserNames(users), args[0]))
			if a.AsJSON {
				return a.PrintJSON(addedUser{args[0], cluster.Permission(permission)})
			}
			a.PrintNote("Added user %s with the permission %s.", args[0], permission)
			return nil
		},
	})

	permission = string(cluster.PermissionRead)
	cmd.Flags().Var(core.WordFlag{To: &permission, Words: core.PermissionWords}, "permission", "what the user may do")
	addPasswordFlag(cmd, &file)
	return cmd
}

func listUserNames(users []wire.User) (names []string) {
	for _, u := range users {
		names = append(names, u.Name)
	}
	return names
}

// warnOfSimilarUsers warns about user names that differ only in case. Such names are not rejected,
// because Ganeti allows them.
func warnOfSimilarUsers(a *core.App, names []string) {
	seen := map[string]string{}
	for _, name := range names {
		key := strings.ToLower(name)
		if other, ok := seen[key]; ok && other != name {
			a.PrintWarning("%s and %s are two users: removing one leaves the other.", other, name)
		}
		seen[key] = name
	}
}

func addPasswordFlag(cmd *cobra.Command, file *string) {
	cmd.Flags().StringVar(file, "password-file", "", "read the password from the first line of this file (- for standard input) instead of the terminal")
}

func newRAPIUserPasswdCommand(a *core.App) *cobra.Command {
	var file, permission string
	cmd := &cobra.Command{
		Use:     "passwd NAME",
		Short:   "Change a user's password or permission",
		Example: "  gnt-cluster rapi-user passwd ansible\n  gnt-cluster rapi-user passwd ansible --permission read",
		Args:    core.NameOnly("password", passwordHint),
		RunE: func(cmd *cobra.Command, args []string) error {
			u, err := fetchUser(cmd.Context(), a, args[0])
			if err != nil {
				return err
			}

			p := cmp.Or(cluster.Permission(permission), u.Permission)
			if permission == "" || file != "" {
				return setUser(a, cmd, u, p, file)
			}
			return core.ChangeLogin(cmd.Context(), a, http.MethodPut, buildUserPath(u.Name), wire.UserSet{Permission: p})
		},
	}

	cmd.Flags().Var(core.WordFlag{To: &permission, Words: core.PermissionWords, Empty: true},
		"permission", "change the permission; the password too, if --password-file is given")
	addPasswordFlag(cmd, &file)
	return cmd
}

func fetchUser(ctx context.Context, a *core.App, name string) (wire.User, error) {
	var users []wire.User
	if err := a.Client.Get(ctx, "/2/users", &users); err != nil {
		return wire.User{}, err
	}
	if i := slices.Index(listUserNames(users), name); i >= 0 {
		return users[i], nil
	}
	return wire.User{}, cluster.Errorf(cluster.CodeNotFound, "there is no user %s of the remote API", name).
		WithHint("gnt-cluster rapi-user list shows all")
}

// setUser reads a password, and stores it with the permission p for the user u.
func setUser(a *core.App, cmd *cobra.Command, u wire.User, p cluster.Permission, file string) error {
	password, err := readPassword(a, u.Name, file)
	if err != nil {
		return err
	}
	defer clear(password)

	hash, err := rapiusers.HashPassword(password)
	if err != nil {
		return &console.ExitError{Code: console.ExitFailed, Text: err.Error()}
	}

	body := wire.UserSet{Permission: p, Hash: hash.Reveal()}
	if u.Exposed {
		body.Password = password
	}
	return storeUser(cmd.Context(), a, u.Name, body)
}

// storeUser sends the request that adds or changes the named user. It warns if the request has left an
// exposed password in place.
func storeUser(ctx context.Context, a *core.App, name string, body wire.UserSet) error {
	err := core.ChangeLogin(ctx, a, http.MethodPut, buildUserPath(name), body)
	if err != nil || len(body.Password) == 0 {
		return err
	}

	// The change is stored, so a failure to read it back is no failure of the command.
	if u, err := fetchUser(ctx, a, name); err == nil && u.Exposed {
		a.PrintWarning("The password of %s is still the one that %s set, so it stays in the list of remaining access.", name, u.SetBy)
	}
	return nil
}

// readPassword reads a password twice from the terminal, or once from a file.
func readPassword(a *core.App, name, file string) ([]byte, error) {
	if file != "" {
		return obtainPassword(a, file)
	}

	in, ok := a.In.(*console.Keyboard)
	if !ok {
		return nil, console.UsageErrorf("standard input is not a terminal, " +
			"so the command cannot ask for a password; give --password-file FILE, or - for standard input")
	}

	once, err := a.ReadHidden(in, fmt.Sprintf("Password of %s: ", name))
	if err != nil {
		return nil, err
	}

	again, err := a.ReadHidden(in, "Once more: ")
	if err != nil {
		return nil, err
	}
	defer clear(again)

	if !bytes.Equal(once, again) {
		return nil, &console.ExitError{Code: console.ExitFailed, Text: "The passwords differ; nothing was changed."}
	}
	return once, nil
}

// obtainPassword reads the password from the first line of a file. Leading and trailing whitespace is
// part of the password, as it is at the terminal, but causes a warning because it may be unintended.
func obtainPassword(a *core.App, file string) ([]byte, error) {
	text, err := usertext.Read(file, a.In, MaxPasswordFile)
	if err != nil {
		return nil, fmt.Errorf("read password: %w", err)
	}
	defer clear(text)

	if err := a.Client.CheckSendable(text); err != nil {
		return nil, err
	}

	password, err := passwordIn(text)
	if err != nil {
		return nil, &console.ExitError{Code: console.ExitFailed, Text: file + ": " + err.Error()}
	}

	if len(bytes.TrimSpace(password)) < len(password) {
		a.PrintWarning("The password in %s begins or ends with a blank. The blank is part of the password.", file)
	}
	return bytes.Clone(password), nil
}

// passwordIn returns the first line of text that is neither empty nor a comment. A line is treated as a
// comment only if it begins with "# " and another non-empty line follows it.
func passwordIn(text []byte) ([]byte, error) {
	var first []byte
	for line := range bytes.Lines(text) {
		line = bytes.TrimSuffix(line, []byte("\n"))
		switch {
		case len(bytes.TrimSpace(line)) == 0:
		case first == nil || bytes.HasPrefix(first, []byte("# ")):
			first = line
		case first[0] == '#':
			return nil, errors.New("the first line begins with #: write \"# \" if it is a comment; if it is the password, remove the other lines")
		default:
			return first, nil
		}
	}
	return first, nil
}

func newRAPIUserRemoveCommand(a *core.App) *cobra.Command {
	var dryRun bool
	cmd := &cobra.Command{
		Use:     "remove NAME",
		Short:   "Remove a user of the remote API",
		Example: "  gnt-cluster rapi-user remove dashboard",
		Args:    core.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if !dryRun {
				return core.ChangeLogin(cmd.Context(), a, http.MethodDelete, buildUserPath(args[0]), nil)
			}
			return previewUserRemoval(cmd.Context(), a, args[0])
		},
	}

	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show which user would be removed, but change nothing")
	return cmd
}

// previewUserRemoval prints what the removal of the named user would do.
func previewUserRemoval(ctx context.Context, a *core.App, name string) error {
	u, err := fetchUser(ctx, a, name)
	if err != nil {
		return err
	}

	var tokens []wire.JoinToken
	if err := a.Client.Get(ctx, "/2/admissions", &tokens); err != nil {
		return err
	}

	a.PrintResult("Dry run: would remove user %s, who has the permission %s.", u.Name, u.Permission)
	for _, t := range tokens {
		if t.Actor == state.FormatUserActor(u.Name) && u.Permission == cluster.PermissionAdmin {
			a.PrintResult("Dry run: would revoke the user's join token for %s.", t.Name)
		}
	}
	return nil
}

func newRAPIUserListCommand(a *core.App) *cobra.Command {
	t := &console.Table[wire.User]{Columns: []console.Column[wire.User]{
		{Name: "name", Title: "Name", Value: func(u wire.User) any { return u.Name }},
		{Name: "permission", Title: "Permission", Value: func(u wire.User) any { return u.Permission }},
		{Name: "changed", Title: "Changed", Value: func(u wire.User) any { return u.Changed }},
		{Name: "suspended", Title: "Suspended", Value: func(u wire.User) any { return u.Suspended }},
		{Name: "expired", Title: "Expired", Value: func(u wire.User) any { return u.Expired }},
		{Name: "set_by", Title: "SetBy", Value: func(u wire.User) any {
			if u.SetBy == "" {
				return nil
			}
			return u.SetBy
		}},
	}}
	t.Defaults = t.ListNames()[:3]
	t.JSONDefaults = t.ListNames()

	cmd := a.AddJSONFlag(&cobra.Command{
		Use:     "list",
		Short:   "List the users of the remote API",
		Example: "  gnt-cluster rapi-user list",
		Args:    core.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var users []wire.User
			if err := a.Client.Get(cmd.Context(), "/2/users", &users); err != nil {
				return err
			}

			for _, u := range users {
				if u.Suspended {
					warnOfSuspension(a, u.Name, "password")
				}
				if u.Expired {
					a.PrintWarning("User %s is refused, because the access of the person with that name has expired.", u.Name)
				}
			}
			return core.PrintTable(a, t, users)
		},
	})

	t.AddFlags(cmd)
	return cmd
}
