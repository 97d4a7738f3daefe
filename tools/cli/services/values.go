package services

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"rolekey/internal/grants"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/cli/core"
	"rolekey/tools/console"
)

// valueKind describes one of the two kinds of stored values that grants deliver to nodes: secrets and
// files.
type valueKind struct {
	word           string // "secret" or "file", as used in API paths
	short, example string
}

var secretValue = valueKind{
	word:    "secret",
	short:   "Manage the secrets that grants give to nodes",
	example: "  gnt-cluster secret set app-token <token.txt\n  openssl rand -hex 32 | gnt-cluster secret set app-token",
}

var fileValue = valueKind{
	word:    "file",
	short:   "Manage the files that grants give to nodes",
	example: "  gnt-cluster file set allowed-hosts hosts.txt\n  gnt-cluster file set allowed-hosts <hosts.txt",
}

// buildPath validates name and returns the API path of the secret or file with that name.
func (k valueKind) buildPath(name string) (string, error) {
	if err := grants.CheckName(name); err != nil {
		return "", console.UsageErrorf("%s", err.Error())
	}
	return "/2/grants/values/" + k.word + "/" + url.PathEscape(name), nil
}

// NewSecretCommand returns the "gnt-cluster secret" command.
func NewSecretCommand(a *core.App) *cobra.Command { return newGrantValueCommand(a, secretValue) }

// NewFileCommand returns the "gnt-cluster file" command.
func NewFileCommand(a *core.App) *cobra.Command { return newGrantValueCommand(a, fileValue) }

func newGrantValueCommand(a *core.App, k valueKind) *cobra.Command {
	cmd := &cobra.Command{
		Use:     k.word,
		Short:   k.short,
		Example: k.example + "\n  gnt-cluster " + k.word + " list",
	}
	cmd.AddCommand(newValueSetCommand(a, k), newValueListCommand(a, k), newValueRemoveCommand(a, k))
	if k.word == fileValue.word {
		cmd.AddCommand(newFileShowCommand(a))
	}
	return cmd
}

func newValueSetCommand(a *core.App, k valueKind) *cobra.Command {
	var s core.Submission
	t := newPlanTable()
	exact := false

	cmd := a.AddJSONFlag(&cobra.Command{
		Use:     "set NAME",
		Short:   "Store a " + k.word + ", and give it to the nodes that need it",
		Example: k.example,
		Args:    core.NameOnly("secret", "gnt-cluster secret set NAME <FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			path, err := k.buildPath(args[0])
			if err != nil {
				return err
			}

			value, err := readValue(a, k, args, exact)
			if err != nil {
				return err
			}
			defer clear(value)

			return changeValue(cmd.Context(), a, s, t, http.MethodPut, path, wire.GrantValuePut{Value: value})
		},
	})

	if k.word == fileValue.word {
		cmd.Use = "set NAME [FILE]"
		cmd.Args = core.ArgsBetween(1, 2)
	}
	cmd.ValidArgsFunction = completeValueNames(a, k)

	cmd.Flags().BoolVar(&exact, "exact", false, "store the input byte for byte, without changing line endings")
	s.AddFlags(cmd)
	addPlanFlags(cmd, t)
	return cmd
}

func changeValue(ctx context.Context, a *core.App, s core.Submission, t *console.Table[wire.GrantsNodePlan], verb, path string, body any) error {
	if s.DryRun {
		path = core.AppendQuery(path, "dry-run=1")
	}
	var plan wire.GrantsPlan
	if err := a.Client.Call(ctx, verb, path, body, &plan); err != nil {
		return err
	}
	return followGrants(ctx, a, s, t, plan)
}

// fetchValues returns the secrets or files of the cluster.
func fetchValues(ctx context.Context, a *core.App, k valueKind) ([]wire.GrantValue, error) {
	var g wire.Grants
	if err := a.Client.Get(ctx, "/2/grants", &g); err != nil {
		return nil, err
	}
	list := []wire.GrantValue{}
	for _, v := range g.Values {
		if v.Kind == k.word {
			list = append(list, v)
		}
	}
	return list, nil
}

// completeValueNames returns a shell completion function that offers the names of the stored secrets or
// files for the first argument. Later arguments are completed as local paths.
func completeValueNames(a *core.App, k valueKind) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		if len(args) > 0 {
			return nil, cobra.ShellCompDirectiveDefault
		}
		return core.CompleteFromCluster(a, func(ctx context.Context, a *core.App) (names []string) {
			list, _ := fetchValues(ctx, a, k) // on error, offer no completions
			for _, v := range list {
				names = append(names, v.Name)
			}
			return names
		})(cmd, args, typed)
	}
}

func newValueListCommand(a *core.App, k valueKind) *cobra.Command {
	t := &console.Table[wire.GrantValue]{Columns: []console.Column[wire.GrantValue]{
		{Name: "name", Title: "Name", Value: func(v wire.GrantValue) any { return v.Name }},
		{
			Name: "size", Title: "Bytes", Value: func(v wire.GrantValue) any { return v.Size },
			Text: func(v wire.GrantValue) string { return strconv.Itoa(v.Size) },
		},
		{
			Name: "changed", Title: "Changed", Value: func(v wire.GrantValue) any { return v.Changed },
			Text: func(v wire.GrantValue) string { return console.FormatTime(v.Changed) },
		},
		{Name: "used_by", Title: "UsedBy", Value: func(v wire.GrantValue) any { return v.UsedBy }, Text: func(v wire.GrantValue) string {
			if len(v.UsedBy) == 0 {
				return "-"
			}
			return strings.Join(v.UsedBy, ",")
		}},
	}}
	t.Defaults, t.JSONDefaults = t.ListNames(), t.ListNames()

	cmd := a.AddJSONFlag(&cobra.Command{
		Use:     "list",
		Short:   "List the " + k.word + "s, and which grants use them",
		Example: "  gnt-cluster " + k.word + " list",
		Args:    core.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			list, err := fetchValues(cmd.Context(), a, k)
			if err != nil {
				return err
			}
			return core.PrintTable(a, t, list)
		},
	})

	t.AddFlags(cmd)
	return cmd
}

func newValueRemoveCommand(a *core.App, k valueKind) *cobra.Command {
	var s core.Submission
	t := newPlanTable()
	cmd := a.AddJSONFlag(&cobra.Command{
		Use:     "remove NAME",
		Short:   "Remove a " + k.word + " that no grant uses",
		Example: "  gnt-cluster " + k.word + " remove old",
		Args:    core.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			path, err := k.buildPath(args[0])
			if err != nil {
				return err
			}
			return changeValue(cmd.Context(), a, s, t, http.MethodDelete, path, nil)
		},
	})

	cmd.ValidArgsFunction = completeValueNames(a, k)
	s.AddFlags(cmd)
	addPlanFlags(cmd, t)
	return cmd
}

func newFileShowCommand(a *core.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "show NAME",
		Short:   "Print a file as it is stored",
		Example: "  gnt-cluster file show allowed-hosts",
		Args:    core.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			path, err := fileValue.buildPath(args[0])
			if err != nil {
				return err
			}

			var f wire.GrantFile
			if err := a.Client.Get(cmd.Context(), path, &f); err != nil {
				return err
			}

			if _, err := a.SelectRawOutput().Write(f.Value); err != nil {
				return errors.Join(errors.New("print file"), err)
			}
			return nil
		},
	}

	cmd.ValidArgsFunction = completeValueNames(a, fileValue)
	return cmd
}
