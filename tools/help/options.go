package help

import (
	"slices"
	"strings"

	"github.com/spf13/pflag"
)

// Option is a command-line option, formatted for a help page.
type Option struct {
	Form string // such as "-o, --output FIELDS"
	Text string // the description, including the default value
}

// valueNames lists the placeholders that help shows for option values (the FILE in "--cert FILE"), each
// with the names of the options that use it. An option that is not listed, or that needs a different
// placeholder, can put one in back quotes in its usage text.
var valueNames = []struct{ name, options string }{
	{"ADDRESS", "address secondary-ip master-ip"},
	{"CODE", "proof ignore-errors"},
	{"DIR", "root dir bin maps"},
	{"FIELDS", "output"},
	{"FILE", "cert key csr identity recovery-key password-file token-file rapi-certificate rapi-key"},
	{"FILTER", "filter"},
	{"HOST", "via"},
	{"INTERFACE", "master-netdev"},
	{"KEY", "ssh-key add-ssh-key remove-ssh-key recipient recovery-recipient"},
	{"NAME", "name node-name assume-node user admin profile"},
	{"NODE", "node to jump"},
	{"PERSON", "as sealed readmit"},
	{"SCOPE", "on"},
	{"TAG", "tag tags"},
	{"TEXT", "separator"},
	{"TIME", "until"},
	{"URL", "rapi"},
}

// NameValue returns the placeholder that help shows for the value of f, such as FILE or yes|no. It
// returns "" if the option takes no value.
func NameValue(f *pflag.Flag) string {
	name, text := pflag.UnquoteUsage(f)
	switch {
	case f.NoOptDefVal != "":
		return ""
	case text != f.Usage:
		return name
	case name == "int":
		return "N"
	case name == "duration":
		return "DURATION"
	}

	for _, v := range valueNames {
		if slices.Contains(strings.Fields(v.options), f.Name) {
			return v.name
		}
	}
	return name
}

// ListOptions returns the visible options, except --help.
func ListOptions(flags *pflag.FlagSet) (all []Option) {
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Hidden || f.Name == "help" {
			return
		}

		o := Option{Form: strings.TrimSpace("--" + f.Name + " " + NameValue(f))}
		if f.Shorthand != "" {
			o.Form = "-" + f.Shorthand + ", " + o.Form
		}

		_, o.Text = pflag.UnquoteUsage(f)
		// Append the default value, unless it is a zero value or the text already describes it. Texts
		// do that when the default depends on the environment.
		if !slices.Contains([]string{"", "false", "0", "0s", "[]"}, f.DefValue) && !strings.Contains(o.Text, "default:") {
			o.Text += " (default: " + f.DefValue + ")"
		}
		all = append(all, o)
	})
	return all
}
