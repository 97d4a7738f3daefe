package cli

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"rolekey/cluster"
	"rolekey/internal/input/rapiusers"
	"rolekey/internal/input/usertext"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/internal/keyboard"
	"rolekey/tools/internal/output"
)

// maxPasswordFile limits the size of a file with a password.
const maxPasswordFile = 64 << 10

func (a *app) newRAPIUserCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "rapi-user",
		Short: "Manage the users of the remote API",
		Long: `Users log in to the remote API (HTTPS, port 5080 of every master candidate) by name and
password. With the permission read they can look, with write also change roles and tags,
and with admin also add, rename, move and remove nodes. Only root on the master can
change users and the other settings that give the API more privileges.

The command reads a password from the terminal or from a file, never from an argument.
The cluster stores a bcrypt hash of it.`,
		Example: `  gnt-cluster rapi-user add dashboard --permission read
  gnt-cluster rapi-user import /var/lib/ganeti/rapi/users`,
	}
	for _, c := range []*cobra.Command{a.newRAPIUserPasswdCommand(), a.newRAPIUserRemoveCommand()} {
		c.ValidArgsFunction = a.completeFromCluster(a.fetchUserNames)
		cmd.AddCommand(c)
	}
	cmd.AddCommand(a.newRAPIUserAddCommand(), a.newRAPIUserListCommand(), a.newRAPIUserImportCommand())
	return cmd
}

func buildUserPath(name string) string { return "/2/users/" + url.PathEscape(name) }

// passwordFile says how to give a password.
const passwordFile = "--password-file FILE, or type it when the command asks"

func (a *app) newRAPIUserAddCommand() *cobra.Command {
	var file, permission string
	cmd := &cobra.Command{
		Use:     "add NAME",
		Short:   "Add a user",
		Example: "  gnt-cluster rapi-user add ansible --permission write --password-file ansible.pw",
		Args:    nameOnly("password", passwordFile),
		RunE: func(cmd *cobra.Command, args []string) error {
			var users []wire.User
			if err := a.client.Get(cmd.Context(), "/2/users", &users); err != nil {
				return err
			}
			for _, u := range users {
				if u.Name == args[0] {
					return cluster.Errorf(cluster.CodeAlreadyExists, "the remote API already has a user %s", u.Name).
						WithHint("gnt-cluster rapi-user passwd changes the password")
				}
			}
			if err := a.setUser(cmd, args[0], cluster.Permission(permission), file); err != nil {
				return err
			}
			a.warnOfSimilarUsers(append(listUserNames(users), args[0]))
			return nil
		},
	}
	permission = string(cluster.PermissionRead)
	cmd.Flags().Var(wordValue{to: &permission, words: permissionWords}, "permission", "what the user may do")
	addPasswordFlag(cmd, &file)
	return cmd
}

func listUserNames(users []wire.User) (names []string) {
	for _, u := range users {
		names = append(names, u.Name)
	}
	return names
}

// warnOfSimilarUsers names users who differ only in case. Ganeti allows them, so they are not refused.
func (a *app) warnOfSimilarUsers(names []string) {
	seen := map[string]string{}
	for _, name := range names {
		key := strings.ToLower(name)
		if other, ok := seen[key]; ok && other != name {
			a.printWarning("%s and %s are two users: removing one leaves the other.", other, name)
		}
		seen[key] = name
	}
}

func addPasswordFlag(cmd *cobra.Command, file *string) {
	cmd.Flags().StringVar(file, "password-file", "", "read the password from the first line of this file (-: standard input) instead of the terminal")
}

func (a *app) newRAPIUserPasswdCommand() *cobra.Command {
	var file, permission string
	cmd := &cobra.Command{
		Use:     "passwd NAME",
		Short:   "Change a user's password or permission",
		Example: "  gnt-cluster rapi-user passwd ansible\n  gnt-cluster rapi-user passwd ansible --permission read",
		Args:    nameOnly("password", passwordFile),
		RunE: func(cmd *cobra.Command, args []string) error {
			var users []wire.User
			if err := a.client.Get(cmd.Context(), "/2/users", &users); err != nil {
				return err
			}
			for _, u := range users {
				if u.Name != args[0] {
					continue
				}
				p := cmp.Or(cluster.Permission(permission), u.Permission)
				if permission == "" || file != "" {
					return a.setUser(cmd, u.Name, p, file)
				}
				return a.changeLogin(cmd.Context(), http.MethodPut, buildUserPath(u.Name), wire.UserSet{Permission: p})
			}
			return cluster.Errorf(cluster.CodeNotFound, "there is no user %s of the remote API", args[0]).
				WithHint("gnt-cluster rapi-user list shows all")
		},
	}
	cmd.Flags().Var(wordValue{to: &permission, words: permissionWords, empty: true}, "permission", "change the permission; the password too, if --password-file is given")
	addPasswordFlag(cmd, &file)
	return cmd
}

func (a *app) setUser(cmd *cobra.Command, name string, p cluster.Permission, file string) error {
	password, err := a.readPassword(name, file)
	if err != nil {
		return err
	}
	defer clear(password)
	hash, err := rapiusers.HashPassword(password)
	if err != nil {
		return &exitError{ExitFailed, err.Error()}
	}
	return a.changeLogin(cmd.Context(), http.MethodPut, buildUserPath(name), wire.UserSet{Permission: p, Hash: hash.Reveal()})
}

// readPassword reads a password twice from the terminal, or once from a file.
func (a *app) readPassword(name, file string) ([]byte, error) {
	if file != "" {
		return a.obtainPassword(file)
	}
	in, ok := a.openInput().(*keyboard.Reader)
	if !ok {
		return nil, usageErrorf("standard input is not a terminal, so the command cannot ask for a password; give --password-file FILE, or - for standard input")
	}
	once, err := a.readHidden(in, fmt.Sprintf("Password of %s: ", name))
	if err != nil {
		return nil, err
	}
	again, err := a.readHidden(in, "Once more: ")
	if err != nil {
		return nil, err
	}
	defer clear(again)
	if !bytes.Equal(once, again) {
		return nil, &exitError{ExitFailed, "The passwords differ; nothing was changed."}
	}
	return once, nil
}

// openInput returns standard input, which is a *keyboard.Reader if a person types there.
func (a *app) openInput() io.Reader {
	if a.in == nil {
		return keyboard.Of(os.Stdin, a.done)
	}
	return a.in
}

func (a *app) readHidden(in *keyboard.Reader, text string) ([]byte, error) {
	fmt.Fprint(a.err, text)
	password, err := in.Password()
	fmt.Fprintln(a.err)
	if err != nil {
		return nil, fmt.Errorf("read password: %w", err)
	}
	return password, nil
}

// obtainPassword reads the password from the first line of a file. Blanks at the ends
// belong to the password, as at the terminal, but the user may not have intended them.
func (a *app) obtainPassword(file string) ([]byte, error) {
	text, err := usertext.Read(file, a.openInput(), maxPasswordFile)
	if err != nil {
		return nil, fmt.Errorf("read password: %w", err)
	}
	defer clear(text)
	if err := a.client.CheckSendable(text); err != nil {
		return nil, err
	}
	password, err := passwordIn(text)
	if err != nil {
		return nil, &exitError{ExitFailed, file + ": " + err.Error()}
	}
	if len(bytes.TrimSpace(password)) < len(password) {
		a.printWarning("The password in %s begins or ends with a blank. The blank is part of the password.", file)
	}
	return bytes.Clone(password), nil
}

// passwordIn returns the first line that is neither empty nor a comment. A comment begins
// with # and a blank, and has another line after it.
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

func (a *app) newRAPIUserRemoveCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "remove NAME",
		Short:   "Remove a user, whose logins are refused from then on",
		Example: "  gnt-cluster rapi-user remove dashboard",
		Args:    exactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.changeLogin(cmd.Context(), http.MethodDelete, buildUserPath(args[0]), nil)
		},
	}
}

func (a *app) newRAPIUserListCommand() *cobra.Command {
	t := &output.Table[wire.User]{Columns: []output.Column[wire.User]{
		{Name: "name", Title: "Name", Value: func(u wire.User) any { return u.Name }},
		{Name: "permission", Title: "Permission", Value: func(u wire.User) any { return u.Permission }},
		{Name: "changed", Title: "Changed", Value: func(u wire.User) any { return u.Changed }},
		{Name: "suspended", Title: "Suspended", Value: func(u wire.User) any { return u.Suspended }},
	}}
	t.Defaults, t.JSONDefaults = t.ListNames()[:3], t.ListNames()
	cmd := a.addJSONFlag(&cobra.Command{
		Use:     "list",
		Short:   "List the users",
		Example: "  gnt-cluster rapi-user list",
		Args:    exactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var users []wire.User
			if err := a.client.Get(cmd.Context(), "/2/users", &users); err != nil {
				return err
			}
			for _, u := range users {
				if u.Suspended {
					a.warnOfSuspension(u.Name, "password")
				}
			}
			return printTable(a, t, users)
		},
	})
	t.AddFlags(cmd)
	return cmd
}
