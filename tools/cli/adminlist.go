package cli

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"rolekey/cluster"
	"rolekey/internal/recipients"
	"rolekey/internal/safetext"
	"rolekey/masterd/rapi/wire"
)

func (a *app) adminList() *cobra.Command {
	t := a.adminTable()
	cmd := a.jsonFlag(&cobra.Command{
		Use:     "list",
		Short:   "List the administrators",
		Example: "  gnt-cluster admin list",
		Args:    exactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var list []wire.Person
			if err := a.client.get(cmd.Context(), "/2/administrators", &list); err != nil {
				return err
			}
			return t.print(a, list)
		},
	})
	t.flags(cmd)
	return cmd
}

func (a *app) adminTable() *table[wire.Person] {
	type admin = wire.Person
	t := &table[admin]{columns: []column[admin]{
		{"name", "Name", func(d admin) any { return d.Name }, nil},
		{"permission", "Permission", func(d admin) any { return d.Permission }, func(d admin) string {
			if d.Permission == nil {
				return "-"
			}
			return string(*d.Permission)
		}},
		{"not_after", "CertEnds", func(d admin) any { return d.NotAfter }, nil},
		{"digest", "Digest", func(d admin) any { return d.Digest }, func(d admin) string {
			if d.Digest == nil {
				return "-"
			}
			return d.Digest.Short()
		}},
		{"changed", "Changed", func(d admin) any { return d.Changed }, nil},
		{"ssh", "SSHKeys", func(d admin) any { return append([]wire.PersonKey{}, d.SSH...) }, func(d admin) string { return strconv.Itoa(len(d.SSH)) }},
		{"from", "From", func(d admin) any { return append([]string{}, d.From...) }, func(d admin) string { return loginFrom(d) }},
		{"until", "Until", func(d admin) any { return d.Until }, func(d admin) string { return accessEnd(d, a.now()) }},
		{"recipient", "Recipient", func(d admin) any { return d.Recipient }, func(d admin) string { return recipientName(d.Recipient) }},
	}}
	t.defaults, t.object = []string{"name", "permission", "not_after", "digest", "ssh", "from", "until"}, t.names()
	return t
}

// whenOr formats a time that may be missing.
func whenOr(t *time.Time, missing string) string {
	if t == nil {
		return missing
	}
	return when(*t)
}

// accessEnd formats when the access of a person ends.
func accessEnd(d wire.Person, now time.Time) string {
	if d.Until != nil && !now.Before(*d.Until) {
		return when(*d.Until) + " (is over)"
	}
	return whenOr(d.Until, "never")
}

func loginFrom(d wire.Person) string {
	switch {
	case len(d.SSH) == 0:
		return "-"
	case len(d.From) == 0:
		return "anywhere"
	}
	return strings.Join(d.From, ",")
}

// recipientName returns the fingerprint of a recipient key.
func recipientName(text string) string {
	if text == "" {
		return "none"
	}
	key, err := recipients.Parse(text)
	if err != nil {
		return text
	}
	return key.String()
}

func (a *app) adminShow() *cobra.Command {
	return a.jsonFlag(&cobra.Command{
		Use:     "show NAME",
		Short:   "Show all access of a person",
		Example: "  gnt-cluster admin show alice",
		Args:    exactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			p, err := a.fetchPerson(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			if a.asJSON {
				return a.printJSON(p)
			}
			printItems(a.out, adminItems(p, a.now()), "")
			return nil
		},
	})
}

func (a *app) fetchPerson(ctx context.Context, name string) (wire.Person, error) {
	if err := checkPath(adminPath(name)); err != nil {
		return wire.Person{}, err
	}
	var list []wire.Person
	if err := a.client.get(ctx, "/2/administrators", &list); err != nil {
		return wire.Person{}, err
	}
	i := slices.IndexFunc(list, func(d wire.Person) bool { return d.Name == name })
	if i < 0 {
		return wire.Person{}, cluster.Errorf(cluster.CodeNotFound, "There is no administrator %s", name).WithHint("gnt-cluster admin list shows all")
	}
	return list[i], nil
}

func adminItems(d wire.Person, now time.Time) []item {
	keys := []string{}
	for _, k := range d.SSH {
		keys = append(keys, strings.TrimSpace(k.Fingerprint+" ("+k.Type+") "+safetext.Line(k.Comment)))
	}
	out := []item{{"Administrator", d.Name}, {"Access ends", accessEnd(d, now)}, {"SSH keys", keys}}
	if len(keys) > 0 {
		out = append(out, item{"May log in from", loginFrom(d)})
	}
	certificate := item{"Certificate", "none"}
	if d.Digest != nil {
		certificate.value = []item{{"permission", *d.Permission}, {"ends", whenOr(d.NotAfter, "-")}, {"digest", d.Digest}}
	}
	return append(out, certificate, item{"Recipient key", recipientName(d.Recipient)}, item{"Changed", when(d.Changed)})
}
