package flagvalue

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"rolekey/cluster"
	"rolekey/internal/settings"
	"rolekey/masterd/query"
	"rolekey/tools/internal/cli/core"
	"rolekey/tools/internal/suggest"
)

// Switch is a flag with the values yes and no, as in Ganeti.
type Switch struct{ To **bool }

// String implements pflag.Value.
func (v Switch) String() string {
	switch {
	case v.To == nil || *v.To == nil:
		return ""
	case **v.To:
		return "yes"
	}
	return "no"
}

// Set implements pflag.Value.
func (v Switch) Set(s string) error {
	switch strings.ToLower(s) { // as Ganeti does
	case "yes", "true":
		*v.To = new(true)
	case "no", "false":
		*v.To = new(false)
	default:
		return errors.New("want yes or no")
	}
	return nil
}

// Type implements pflag.Value.
func (Switch) Type() string { return "yes|no" }

// PermissionWords are the permissions in the remote API.
const PermissionWords = "read|write|admin"

// Word is a flag with one of several words.
type Word struct {
	To    *string
	Words string // separated by |
	Empty bool   // an empty value is the same as none
}

// String implements pflag.Value.
func (v Word) String() string {
	if v.To == nil {
		return ""
	}
	return *v.To
}

// Set implements pflag.Value. It takes any word, so that --help works beside a wrong one.
func (v Word) Set(s string) error {
	*v.To = s
	return nil
}

// checkWord returns an error if the word is none of those that the flag can have.
func (v Word) checkWord() error {
	words := strings.Split(v.Words, "|")
	if slices.Contains(words, *v.To) || *v.To == "" && v.Empty {
		return nil
	}
	last := len(words) - 1
	return fmt.Errorf("want %s or %s%s", strings.Join(words[:last], ", "), words[last], suggest.FormatQuestion(suggest.FindNearest(*v.To, words)))
}

// CheckWords checks the words that were given to a command.
func CheckWords(cmd *cobra.Command) (err error) {
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if v, ok := f.Value.(Word); ok && err == nil {
			if wrong := v.checkWord(); wrong != nil {
				err = core.BadValue(cmd, f.Name, v.String(), wrong)
			}
		}
	})
	return err
}

// Type implements pflag.Value. Shells complete the words in it.
func (v Word) Type() string { return v.Words }

// Unit is a flag for the unit of printed sizes, as in Ganeti.
type Unit string

// String implements pflag.Value.
func (v *Unit) String() string { return string(*v) }

// Set implements pflag.Value.
func (v *Unit) Set(s string) error {
	if len(s) != 1 || !strings.Contains("hmgt", s) {
		return errors.New("want h, m, g or t")
	}
	*v = Unit(s)
	return nil
}

// Type implements pflag.Value.
func (*Unit) Type() string { return "h|m|g|t" }

// FormatSize formats a size in MiB.
func (v Unit) FormatSize(c query.Cell, inMiB bool) query.Cell {
	n, ok := c.Value.(int)
	if !ok || !inMiB || v == "" || v == "m" {
		return c
	}
	g, t := float64(n)/(1<<10), float64(n)/(1<<20)
	switch {
	case v == "g":
		c.Text = fmt.Sprintf("%.1f", g)
	case v == "t":
		c.Text = fmt.Sprintf("%.1f", t)
	case g < 1:
		c.Text = fmt.Sprintf("%dM", n)
	case t < 1:
		c.Text = fmt.Sprintf("%.1fG", g)
	default:
		c.Text = fmt.Sprintf("%.1fT", t)
	}
	return c
}

// WholeSeconds converts a duration to seconds, as the map stores it.
func WholeSeconds(flag string, d time.Duration) (uint32, error) {
	if d <= 0 || d%time.Second != 0 || d > time.Duration(1<<31)*time.Second {
		return 0, core.UsageErrorf("--%s %s: want whole seconds, such as 3s or 2m", flag, d)
	}
	return uint32(d / time.Second), nil
}

// ParseAddresses parses IP addresses.
func ParseAddresses(list []string) ([]netip.Addr, error) {
	out := make([]netip.Addr, len(list))
	for i, s := range list {
		a, err := cluster.ParseAddr(s)
		if err != nil {
			return nil, core.UsageErrorf("%v", err)
		}
		out[i] = a
	}
	return out, nil
}

// ParseName parses the name of a node or a cluster.
func ParseName(s string) (cluster.Name, error) {
	name, err := cluster.ParseName(s)
	if err != nil {
		return "", core.UsageErrorf("%v", err)
	}
	return name, nil
}

// JoinWords returns the values of a setting in the form of Word.Words.
func JoinWords(s *settings.Setting) string { return strings.Join(s.Words, "|") }

// ParseKeySpec parses the type and size of an SSH key.
func ParseKeySpec(keyType string, bits int) (cluster.SSHKeySpec, error) {
	spec, err := cluster.ParseSSHKeySpec(keyType, bits)
	if err != nil {
		return spec, core.UsageErrorf("%v", err)
	}
	return spec, nil
}
