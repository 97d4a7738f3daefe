package people

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"rolekey/cluster"
	"rolekey/internal/input/recipients"
	"rolekey/internal/safetext"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/cli/core"
	"rolekey/tools/cli/services"
	"rolekey/tools/client"
	"rolekey/tools/console"
)

func newAdminListCommand(a *core.App) *cobra.Command {
	t := newAdminTable(a)
	var node string

	cmd := a.AddJSONFlag(&cobra.Command{
		Use:     "list",
		Short:   "List the administrators, or who is root on a node",
		Example: "  gnt-cluster admin list\n  gnt-cluster admin list --node db1",
		Args:    core.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if cmd.Flags().Changed("node") {
				return listRootAccess(cmd.Context(), a, node, t.Format)
			}

			var list []wire.Person
			if err := a.Client.Get(cmd.Context(), "/2/administrators", &list); err != nil {
				return err
			}

			for _, p := range list {
				warnOfSuspension(a, p.Name, p.Suspended...)
			}

			if slices.ContainsFunc(list, func(p wire.Person) bool { return len(p.On) > 0 }) {
				t.Defaults = append(t.Defaults, "on", "node_count")
			}
			if a.WantsOverview(t.Format) {
				t.Defaults = selectOverview(list)
			}

			defer noteRecipients(a, list)
			return core.PrintTable(a, t, list)
		},
	})

	t.AddFlags(cmd)
	cmd.Flags().StringVar(&node, "node", "", "list who is root on NODE, and why")
	return cmd
}

// selectOverview returns the default columns of "admin list" on a terminal. The certificate columns are
// included only if somebody in list has a certificate.
func selectOverview(list []wire.Person) []string {
	fields := []string{"name", "on", "node_count", "from", "until", "ssh"}
	if slices.ContainsFunc(list, func(p wire.Person) bool { return p.Permission != nil }) {
		fields = append(fields, "permission", "not_after")
	}
	return fields
}

// noteRecipients prints a note that lists the people who have a recipient key and can therefore unlock
// candidates. It is a note rather than a column because scripts rely on the default columns.
func noteRecipients(a *core.App, list []wire.Person) {
	var names []string
	for _, p := range list {
		if p.Recipient != "" {
			names = append(names, p.Name)
		}
	}
	if len(names) > 0 && !a.AsJSON {
		a.PrintNote("With autolock, these can unlock candidates that have run unlocked since their key was added: %s", strings.Join(names, ", "))
	}
}

func newAdminTable(a *core.App) *console.Table[wire.Person] {
	type admin = wire.Person
	t := &console.Table[admin]{Columns: []console.Column[admin]{
		{Name: "name", Title: "Name", Value: func(d admin) any { return d.Name }},
		{Name: "permission", Title: "Permission", Value: func(d admin) any { return d.Permission }, Text: func(d admin) string {
			if d.Permission == nil {
				return "-"
			}
			return string(*d.Permission)
		}},
		{Name: "not_after", Title: "CertEnds", Value: func(d admin) any { return d.NotAfter }},
		{Name: "digest", Title: "Digest", Value: func(d admin) any { return d.Digest }, Text: func(d admin) string {
			if d.Digest == nil {
				return "-"
			}
			return d.Digest.Short()
		}},
		{Name: "changed", Title: "Changed", Value: func(d admin) any { return d.Changed }},
		{
			Name: "ssh", Title: "SSHKeys", Value: func(d admin) any { return append([]wire.PersonKey{}, d.SSH...) },
			Text: func(d admin) string { return strconv.Itoa(len(d.SSH)) },
		},
		{
			Name: "from", Title: "From", Value: func(d admin) any { return append([]string{}, d.From...) },
			Text: func(d admin) string { return formatLoginOrigins(d) },
		},
		{Name: "until", Title: "Until", Value: func(d admin) any { return d.Until }, Text: func(d admin) string { return formatAccessExpiry(d, a.Now()) }},
		{
			Name: "recipient", Title: "Recipient", Value: func(d admin) any { return d.Recipient },
			Text: func(d admin) string { return formatRecipient(d.Recipient) },
		},
		{
			Name: "suspended", Title: "Suspended", Value: func(d admin) any { return append([]string{}, d.Suspended...) },
			Text: func(d admin) string { return cmp.Or(strings.Join(d.Suspended, ","), "-") },
		},
		{Name: "on", Title: "On", Value: func(d admin) any { return append([]string{}, d.On...) }, Text: formatScope},
		{Name: "node_count", Title: "Nodes", Value: func(d admin) any { return d.NodeCount }, Text: formatNodeCount},
		{Name: "unlocks", Title: "Unlocks", Value: func(d admin) any { return d.Recipient != "" }},
	}}

	t.Defaults = []string{"name", "permission", "not_after", "digest", "ssh", "from", "until"}
	t.JSONDefaults = t.ListNames()
	return t
}

// formatAccessExpiry formats the time at which a person's access expires.
func formatAccessExpiry(d wire.Person, now time.Time) string {
	if d.Until != nil && !now.Before(*d.Until) {
		return console.FormatTime(*d.Until) + " (expired)"
	}
	return console.FormatTimeOr(d.Until, "never")
}

func formatLoginOrigins(d wire.Person) string {
	switch {
	case len(d.SSH) == 0:
		return "-"
	case len(d.From) == 0:
		return "anywhere"
	}
	return strings.Join(d.From, ",")
}

// formatRecipient returns the fingerprint of a recipient key.
func formatRecipient(text string) string {
	if text == "" {
		return "none"
	}
	key, err := recipients.Parse(text)
	if err != nil {
		return text
	}
	return key.String()
}

// shownPerson is the JSON output of "admin show".
type shownPerson struct {
	wire.Person
	Scope *wire.Scope `json:"scope,omitempty"`
}

func newAdminShowCommand(a *core.App) *cobra.Command {
	return a.AddJSONFlag(&cobra.Command{
		Use:     "show NAME",
		Short:   "Show a person's keys and access",
		Example: "  gnt-cluster admin show alice",
		Args:    core.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			p, err := fetchPerson(cmd.Context(), a, args[0])
			if err != nil {
				return err
			}

			scope, err := fetchScope(cmd.Context(), a, p)
			if err != nil {
				return err
			}

			if a.AsJSON {
				return a.PrintJSON(shownPerson{p, scope})
			}
			console.WriteItems(a.Out, listAdminItems(p, scope, a.Now()))
			return nil
		},
	})
}

func fetchPerson(ctx context.Context, a *core.App, name string) (wire.Person, error) {
	if err := client.CheckPath(buildAdminPath(name)); err != nil {
		return wire.Person{}, err
	}
	var list []wire.Person
	if err := a.Client.Get(ctx, "/2/administrators", &list); err != nil {
		return wire.Person{}, err
	}
	i := slices.IndexFunc(list, func(d wire.Person) bool { return d.Name == name })
	if i < 0 {
		return wire.Person{}, cluster.Errorf(cluster.CodeNotFound, "There is no administrator %s", name).WithHint("gnt-cluster admin list shows all")
	}
	return list[i], nil
}

func listAdminItems(d wire.Person, scope *wire.Scope, now time.Time) []console.Item {
	keys := []string{}
	for _, k := range d.SSH {
		keys = append(keys, strings.TrimSpace(k.Fingerprint+" ("+strings.TrimSuffix(k.Type+", "+k.KeyOptions.String(), ", ")+") "+safetext.Line(k.Comment)))
	}

	out := []console.Item{{Key: "Administrator", Value: d.Name}, {Key: "Access expires", Value: formatAccessExpiry(d, now)}, {Key: "SSH keys", Value: keys}}
	if len(keys) > 0 {
		out = append(out, console.Item{Key: "May log in from", Value: formatLoginOrigins(d)})
	}
	out = append(out, listScopeItems(d, scope)...)
	if len(d.Suspended) > 0 {
		out = append(out, console.Item{Key: "Suspended", Value: d.Suspended})
	}

	certificate := console.Item{Key: "Certificate", Value: "none"}
	if d.Digest != nil {
		certificate.Value = []console.Item{
			{Key: "permission", Value: *d.Permission},
			{Key: "expires", Value: console.FormatTimeOr(d.NotAfter, "-")},
			{Key: "digest", Value: d.Digest},
		}
	}

	out = append(append(out, certificate), services.ListGrantItems(d.Grants)...)
	return append(out, console.Item{Key: "Recipient key", Value: formatRecipient(d.Recipient)}, console.Item{Key: "Changed", Value: console.FormatTime(d.Changed)})
}
