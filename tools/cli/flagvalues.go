package cli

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
	"rolekey/masterd/query"
)

// switchValue is a flag with the values yes and no, as in Ganeti.
type switchValue struct{ to **bool }

// String implements pflag.Value.
func (v switchValue) String() string {
	switch {
	case v.to == nil || *v.to == nil:
		return ""
	case **v.to:
		return "yes"
	}
	return "no"
}

// Set implements pflag.Value.
func (v switchValue) Set(s string) error {
	switch strings.ToLower(s) { // as Ganeti does
	case "yes", "true":
		*v.to = new(true)
	case "no", "false":
		*v.to = new(false)
	default:
		return errors.New("want yes or no")
	}
	return nil
}

// Type implements pflag.Value.
func (switchValue) Type() string { return "yes|no" }

// permissionWords are the permissions in the remote API.
const permissionWords = "read|write|admin"

// wordValue is a flag with one of several words.
type wordValue struct {
	to    *string
	words string // separated by |
	empty bool   // an empty value is the same as none
}

// String implements pflag.Value.
func (v wordValue) String() string {
	if v.to == nil {
		return ""
	}
	return *v.to
}

// Set implements pflag.Value. It takes any word, so that --help works beside a wrong one.
func (v wordValue) Set(s string) error {
	*v.to = s
	return nil
}

// checkWord returns an error if the word is none of those that the flag can have.
func (v wordValue) checkWord() error {
	words := strings.Split(v.words, "|")
	if slices.Contains(words, *v.to) || *v.to == "" && v.empty {
		return nil
	}
	last := len(words) - 1
	return fmt.Errorf("want %s or %s", strings.Join(words[:last], ", "), words[last])
}

// checkWords checks the words that were given to a command.
func checkWords(cmd *cobra.Command) (err error) {
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if v, ok := f.Value.(wordValue); ok && err == nil {
			if wrong := v.checkWord(); wrong != nil {
				err = badValue(cmd, f.Name, v.String(), wrong)
			}
		}
	})
	return err
}

// Type implements pflag.Value. Shells complete the words in it.
func (v wordValue) Type() string { return v.words }

// unitValue is a flag for the unit of printed sizes, as in Ganeti.
type unitValue string

// String implements pflag.Value.
func (v *unitValue) String() string { return string(*v) }

// Set implements pflag.Value.
func (v *unitValue) Set(s string) error {
	if len(s) != 1 || !strings.Contains("hmgt", s) {
		return errors.New("want h, m, g or t")
	}
	*v = unitValue(s)
	return nil
}

// Type implements pflag.Value.
func (*unitValue) Type() string { return "h|m|g|t" }

// formatSize formats a size in MiB.
func (v unitValue) formatSize(c query.Cell, inMiB bool) query.Cell {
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

// wholeSeconds converts a duration to seconds, as the map stores it.
func wholeSeconds(flag string, d time.Duration) (uint32, error) {
	if d <= 0 || d%time.Second != 0 || d > time.Duration(1<<31)*time.Second {
		return 0, usageErrorf("--%s %s: want whole seconds, such as 3s or 2m", flag, d)
	}
	return uint32(d / time.Second), nil
}

func parseAddresses(list []string) ([]netip.Addr, error) {
	out := make([]netip.Addr, len(list))
	for i, s := range list {
		a, err := cluster.ParseAddr(s)
		if err != nil {
			return nil, usageErrorf("%v", err)
		}
		out[i] = a
	}
	return out, nil
}

// normalizeName returns the canonical form of a node's name, because daemons compare names
// exactly. It returns other texts unchanged.
func normalizeName(ref string) string {
	if name, err := cluster.ParseName(ref); err == nil {
		return string(name)
	}
	return ref
}

func parseName(s string) (cluster.Name, error) {
	name, err := cluster.ParseName(s)
	if err != nil {
		return "", usageErrorf("%v", err)
	}
	return name, nil
}
