package help

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"rolekey/tools/console"
)

// commandSynonyms lists sets of command names that mean the same thing in other programs. It is used to
// suggest the right command when the user types a synonym.
var commandSynonyms = []string{
	"list ls", "show info get describe", "remove rm delete del revoke", "add create new init set",
	"modify edit update change set", "status health", "verify check", "admin user users people",
	"grants cert certs certificate certificates",
}

// optionSynonyms maps option names that users know from other programs to the Rolekey option to suggest
// instead. No entry suggests an option that overrides a safety check.
var optionSynonyms = map[string]string{
	"format": "json", "output": "json", "o": "json", "yaml": "json", "fields": "output", "columns": "output",
	"yes": YesOption, "force": YesOption, "f": YesOption, "check": "dry-run", "n": "dry-run",
	"expires": "until", "pubkey": "ssh-key", "scope": "on", "host": "via", "server": "via",
	"user": "person", "admin": "person",
}

// SuggestCommands returns the commands that the user may have meant. The parameters parent and
// typed are a command, and the unknown subcommand name that the user typed after that command.
func SuggestCommands(parent *cobra.Command, typed string) []string {
	var names, synonyms, longer, deeper []string
	for _, c := range listVisible(parent) {
		names = append(names, c.Name())
		if areSynonyms(typed, c.Name()) {
			synonyms = append(synonyms, c.Name())
		}
		if len(typed) > 1 && strings.Contains("-"+c.Name(), "-"+typed) {
			longer = append(longer, c.Name())
		}
		if slices.ContainsFunc(listVisible(c), func(below *cobra.Command) bool { return below.Name() == typed }) {
			deeper = append(deeper, c.Name()+" "+typed)
		}
	}

	if !parent.HasParent() && strings.HasPrefix(typed, "exit") {
		return []string{"help " + exitCodesTopic}
	}
	if !parent.HasParent() && typed == "join" {
		return []string{"noded join -"}
	}

	if len(synonyms) > 0 && slices.Contains([]string{"admin", "verify"}, synonyms[0]) {
		// Put these synonyms first: "user" more likely means "admin" than "rapi-user", and "check" more
		// likely means "verify" than "admin check".
		return slices.Concat(synonyms, longer, deeper)
	}
	return pickFirst(slices.Concat(longer, deeper), synonyms, console.FindNearest(typed, names))
}

func areSynonyms(a, b string) bool {
	return slices.ContainsFunc(commandSynonyms, func(set string) bool {
		words := strings.Fields(set)
		return slices.Contains(words, a) && slices.Contains(words, b)
	})
}

func pickFirst(lists ...[]string) []string {
	for _, list := range lists {
		if len(list) > 0 {
			return list
		}
	}
	return nil
}

// RefuseCommand returns the "unknown command" error, with suggestions, for a command line in which
// words[0] is not a subcommand of parent.
func RefuseCommand(parent *cobra.Command, words []string) error {
	advice := console.FormatQuestion(SuggestCommands(parent, words[0]))
	if slices.Contains([]string{"audit", "log", "logs", "history"}, words[0]) {
		advice = "; gnt-cluster audit shows who logged in and who changed what, and gnt-job list shows recent jobs"
	}
	return fmt.Errorf("unknown command %q%s\nSee '%s --help'", words[0], advice, parent.CommandPath())
}

// ExplainFlagError extends the flag parsing error err with the options that the user may have meant,
// and with a pointer to --help.
func ExplainFlagError(cmd *cobra.Command, err error) error {
	var like []string
	if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok {
		typed := unknown.GetSpecifiedName()
		if word := unknown.GetSpecifiedShortnames(); len(word) > 1 { // probably a long option typed with a single hyphen
			typed = word
		}

		if slices.Contains([]string{"f", "file", "filename"}, typed) && strings.HasPrefix(cmd.Use, cmd.Name()+" FILE") {
			return fmt.Errorf("%w; give the file without an option: %s FILE\nSee '%[2]s --help'", err, cmd.CommandPath())
		}
		for _, name := range suggestOptions(cmd, typed) {
			like = append(like, "--"+name)
		}
	}

	return fmt.Errorf("%w%s\nSee '%s --help'", err, console.FormatQuestion(like), cmd.CommandPath())
}

func suggestOptions(cmd *cobra.Command, typed string) []string {
	var names, longer []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if f.Hidden {
			return
		}
		names = append(names, f.Name)
		if len(typed) > 2 && strings.Contains("-"+f.Name, "-"+typed) {
			longer = append(longer, f.Name)
		}
	})

	if ours := optionSynonyms[typed]; slices.Contains(names, ours) {
		return []string{ours}
	}
	return pickFirst(longer, console.FindNearest(typed, names))
}
