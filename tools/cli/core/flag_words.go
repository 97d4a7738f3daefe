package core

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"rolekey/cluster/settings"
	"rolekey/tools/console"
)

// SwitchFlag is a flag with the values yes and no, as in Ganeti.
type SwitchFlag struct{ To **bool }

// String implements pflag.Value.
func (v SwitchFlag) String() string {
	switch {
	case v.To == nil || *v.To == nil:
		return ""
	case **v.To:
		return "yes"
	}
	return "no"
}

// Set implements pflag.Value.
func (v SwitchFlag) Set(s string) error {
	switch strings.ToLower(s) { // ignore case, as Ganeti does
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
func (SwitchFlag) Type() string { return "yes|no" }

// PermissionWords are the permissions in the remote API.
const PermissionWords = "read|write|admin"

// WordFlag is a flag whose value must be one of a fixed list of words.
type WordFlag struct {
	To    *string
	Words string // the allowed values, separated by "|"
	Empty bool   // accept an empty value, as if the flag had not been given
}

// String implements pflag.Value.
func (v WordFlag) String() string {
	if v.To == nil {
		return ""
	}
	return *v.To
}

// Set implements pflag.Value. It accepts any value, so that --help still works on a command line with
// an invalid one. CheckWords validates the value later.
func (v WordFlag) Set(s string) error {
	*v.To = s
	return nil
}

// checkWord returns an error if the flag's value is not one of the allowed words. An empty value is
// accepted if v.Empty is set.
func (v WordFlag) checkWord() error {
	words := strings.Split(v.Words, "|")
	if slices.Contains(words, *v.To) || (*v.To == "" && v.Empty) {
		return nil
	}
	last := len(words) - 1
	return fmt.Errorf("want %s or %s%s", strings.Join(words[:last], ", "), words[last], console.FormatQuestion(console.FindNearest(*v.To, words)))
}

// CheckWords validates the values of all flags of type Word that were set on cmd's command line.
func CheckWords(cmd *cobra.Command) (err error) {
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if v, ok := f.Value.(WordFlag); ok && err == nil {
			if wrong := v.checkWord(); wrong != nil {
				err = BadValue(cmd, f.Name, v.String(), wrong)
			}
		}
	})
	return err
}

// Type implements pflag.Value. It returns the allowed words, which shell completion then offers.
func (v WordFlag) Type() string { return v.Words }

// JoinWords returns the allowed values of a setting, joined with "|" for use in WordFlag.Words.
func JoinWords(s *settings.Setting) string { return strings.Join(s.Words, "|") }
