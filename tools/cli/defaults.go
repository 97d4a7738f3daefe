package cli

import (
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"rolekey/tools/internal/cli/core"
)

// defaultsVar maps commands to the variables with their default arguments. All these
// commands only read.
var defaultsVar = map[string]string{"gnt-node list": "GNT_NODE_LIST"}

// insertDefaults inserts the default arguments of a command before its own arguments.
func insertDefaults(program *cobra.Command, args []string) ([]string, error) {
	cmd, own, err := program.Find(args)
	if err != nil {
		return args, nil // the program itself reports the error
	}
	name := defaultsVar[cmd.CommandPath()]
	text := os.Getenv(name)
	if name == "" || text == "" {
		return args, nil
	}
	words, ok := splitShellWords(text)
	if !ok {
		return nil, core.UsageErrorf("$%s: a quote is not closed", name)
	}
	return slices.Concat([]string{cmd.Name()}, words, own), nil
}

// splitShellWords splits a text at blanks like a shell. Quotes protect blanks, and a backslash
// protects the next character, except within single quotes. ok is false if a quote is not
// closed.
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
