// Package hints lets tests check that the command lines quoted in Rolekey's messages, such as hints and
// remedies, are valid for the real commands.
package hints

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
)

// Text is a string from the source code or the documentation that may contain command lines. Values
// that are filled in at run time are replaced by "X".
type Text struct {
	Where string // file and line
	Text  string
}

// Texts returns the string literals in the Go files under root, excluding tests and the test cluster's
// code.
func Texts(root string) ([]Text, error) {
	var all []Text
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		switch name := filepath.Base(path); {
		case err != nil:
			return err
		case d.IsDir() && path != root && (name == "tests" || name == "lab" || name == "devcluster" || name[0] == '.'):
			return fs.SkipDir
		case d.IsDir() || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go"):
			return nil
		}

		files := token.NewFileSet()
		file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}

		ast.Inspect(file, func(n ast.Node) bool {
			text, ok := literal(n)
			if ok {
				all = append(all, Text{files.Position(n.Pos()).String(), text})
			}
			return !ok
		})
		return nil
	})
	return all, err
}

// literal returns the value of n if n is a string literal or a concatenation that includes one. Format
// verbs and non-literal operands are replaced by "X".
func literal(n ast.Node) (string, bool) {
	switch n := n.(type) {
	case *ast.BasicLit:
		if n.Kind != token.STRING {
			return "", false
		}
		text, err := strconv.Unquote(n.Value)
		return verb.ReplaceAllString(text, "X"), err == nil
	case *ast.BinaryExpr:
		left, isLeft := literal(n.X)
		right, isRight := literal(n.Y)
		if n.Op != token.ADD || !isLeft && !isRight {
			return "", false
		}
		return or(left, isLeft) + or(right, isRight), true
	}
	return "", false
}

func or(text string, ok bool) string {
	if ok {
		return text
	}
	return "X"
}

var verb = regexp.MustCompile(`%(\.\d+)?[a-z]`)

// Check searches a text for command lines that invoke the given program, and returns an error message
// for each invalid one.
func Check(program *cobra.Command, text string) (wrong []string) {
	if cmd, rest, err := program.Find(strings.Fields(text)[min(1, len(strings.Fields(text))):]); err == nil && len(rest) == 0 && cmd.CommandPath() == text {
		return nil // text is just a command's name, not an invocation
	}

	text = wrapped.ReplaceAllString(text, "$1 $2")
	name := regexp.MustCompile(`(?:^|[^-./\w])` + program.Name() + ` +([^\n]*)`)
	for found := name.FindStringSubmatchIndex(text); found != nil; found = name.FindStringSubmatchIndex(text) {
		text = text[found[2]:]
		line, _, _ := strings.Cut(text, "\n")
		if err := check(program, line); err != nil {
			wrong = append(wrong, fmt.Sprintf("%s %.60s: %v", program.Name(), line, err))
		}
	}
	return wrong
}

var (
	wrapped      = regexp.MustCompile(`(\S)\n(\S)`)
	substitution = regexp.MustCompile(`"?\$\([^)]*\)"?`)
)

// end matches the end of a command line within a sentence or a shell command.
var end = regexp.MustCompile(`[;,:'")]( |$)|(^| )(&&|[|<>#({]|--( |$))|\.?$|  `)

func check(program *cobra.Command, line string) error {
	line = substitution.ReplaceAllString(line, "X")
	line = line[:end.FindStringIndex(line)[0]]

	cmd, words, err := program.Find(strings.Fields(line))
	if err != nil || len(words) == 0 && cmd == program {
		return err
	}

	args, prose, err := split(cmd, words)
	if err != nil || prose {
		return err
	}

	if strings.HasSuffix(cmd.Name(), "-tags") && slices.Contains(words, "--from") {
		args = append(args, "TAG") // --from reads the tags from a file, so add a dummy tag
	}
	return cmd.ValidateArgs(args)
}

// word matches a plain lowercase word. Such a word is taken to mean that the command line has ended and
// ordinary prose follows, even though some commands accept such words as arguments.
var word = regexp.MustCompile(`^[a-z]+$`)

// split checks that cmd has all the flags among the given words, and returns the positional arguments.
// The result prose is true if the arguments should not be validated, because the command line runs on
// into ordinary text or has --help.
func split(cmd *cobra.Command, words []string) (args []string, prose bool, err error) {
	for i := 0; i < len(words); i++ {
		w := words[i]
		if !strings.HasPrefix(w, "-") || w == "-" {
			if word.MatchString(w) {
				return args, true, nil
			}
			args = append(args, w)
			continue
		}

		name, _, hasValue := strings.Cut(strings.TrimLeft(w, "-"), "=")
		flag := cmd.Flag(name)
		if !strings.HasPrefix(w, "--") {
			flag = cmd.Flags().ShorthandLookup(name)
		}

		if name == "help" { // with --help, a command needs no arguments
			return nil, true, nil
		}
		if flag == nil {
			return nil, false, fmt.Errorf("there is no flag %s", w)
		}
		if !hasValue && flag.NoOptDefVal == "" {
			i++
		}
	}
	return args, false, nil
}
