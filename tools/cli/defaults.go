package cli

import (
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"rolekey/tools/console"
)

// defaultsVar maps a command to the environment variable that holds its default arguments. All these
// commands are read-only.
var defaultsVar = map[string]string{"gnt-node list": "GNT_NODE_LIST"}

// insertDefaults inserts the command's default arguments before the user's own, and returns the new
// command line. The defaults come from an environment variable.
func insertDefaults(program *cobra.Command, args []string) ([]string, error) {
	cmd, own, err := program.Find(args)
	if err != nil {
		return args, nil // executing the program reports this error later
	}

	name := defaultsVar[cmd.CommandPath()]
	text := os.Getenv(name)
	if name == "" || text == "" {
		return args, nil
	}

	words, ok := splitShellWords(text)
	if !ok {
		return nil, console.UsageErrorf("$%s: a quote is not closed", name)
	}
	return slices.Concat([]string{cmd.Name()}, words, own), nil
}

// splitShellWords splits text into words at whitespace, like a shell. Whitespace within quotes is kept,
// and a backslash escapes the next character, except within single quotes. ok is false if a quote is
// not closed or the text ends in the middle of an escape.
func splitShellWords(text string) (words []string, ok bool) {
	var word strings.Builder
	var quote rune
	var begun, kept bool

	for _, r := range text {
		switch {
		case kept:
			word.WriteRune(r)
			kept = false
		case r == '\\' && quote != '\'':
			begun, kept = true, true
		case r == quote:
			quote = 0
		case quote != 0:
			word.WriteRune(r)
		case r == '"' || r == '\'':
			begun, quote = true, r
		case strings.ContainsRune(" \t\r\n", r):
			if begun {
				words = append(words, word.String())
			}
			word.Reset()
			begun = false
		default:
			begun = true
			word.WriteRune(r)
		}
	}

	if begun {
		words = append(words, word.String())
	}
	return words, quote == 0 && !kept
}
