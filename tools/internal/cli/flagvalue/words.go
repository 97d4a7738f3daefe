package flagvalue

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"rolekey/internal/settings"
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
	if slices.Contains(words, *v.To) || (*v.To == "" && v.Empty) {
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

// JoinWords returns the values of a setting in the form of Word.Words.
func JoinWords(s *settings.Setting) string { return strings.Join(s.Words, "|") }
