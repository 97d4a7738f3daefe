package strictoml

import (
	"fmt"
	"regexp"
	"strings"
	"sync"

	"github.com/BurntSushi/toml"

	"rolekey/internal/input/usertext"
)

// MaxFile is the maximum size in bytes of a file that DecodeFile reads.
const MaxFile = 256 << 10

// maxDepth limits the nesting depth of tables and lists, and the number of parts in a dotted key. The
// parser's time and memory use grow quadratically with both.
const maxDepth = 16

// DecodeFile reads the file at path and decodes it with Decode.
func DecodeFile(path string, into any) error {
	text, err := readFile(path)
	if err != nil {
		return err
	}
	return Decode(path, text, into)
}

// DecodeKnownKeys is like DecodeFile, but ignores unknown keys. It is meant for the configuration file
// of another program, which validates those keys itself.
func DecodeKnownKeys(path string, into any) error {
	text, err := readFile(path)
	if err != nil {
		return err
	}
	if _, err := toml.Decode(text, into); err != nil {
		return explainSyntax(path, text, err)
	}
	return nil
}

func readFile(path string) (string, error) {
	text, err := usertext.ReadBytes(path, nil, MaxFile)
	if err != nil {
		return "", fmt.Errorf("read configuration: %w", err)
	}
	return prepareText(path, string(text))
}

// prepareText normalizes the encoding and line endings of text for the parser. It returns an error if
// the text cannot be decoded or is nested deeper than maxDepth.
func prepareText(path, text string) (string, error) {
	decoded, err := usertext.Decode([]byte(text))
	if err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	// Remove byte order marks at the start of a line, which appear when files are joined with cat.
	text = strings.ReplaceAll(string(decoded), "\n\ufeff", "\n")
	if at := findExcessDepth(text); at >= 0 {
		return "", fmt.Errorf("%s:%d: more than %d nested tables, lists or parts of a key", path, findLine(text, at), maxDepth)
	}
	return text, nil
}

// findExcessDepth returns the offset in text at which the nesting or a dotted key first exceeds
// maxDepth, or -1 if the limit is never exceeded.
func findExcessDepth(text string) int {
	depth, dots := 0, 0
	for at, token := range scanTokens(text) {
		switch token[0] {
		case '[', '{':
			depth++
		case ']', '}':
			depth = max(0, depth-1)
		case '.':
			dots++
		case '\n', ',':
			dots = 0
		}

		if depth > maxDepth || dots > maxDepth {
			return at
		}
	}
	return -1
}

// commentOrString matches a TOML comment or any of TOML's four kinds of string at the start of the
// input, even if the string is unterminated.
var commentOrString = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(?:#.*` +
		`|"""(?s:\\.|[^\\])*?(?:"{3,5}|\\?\z)|'''(?s:.)*?(?:'{3,5}|\z)` +
		`|"(?:\\.|[^"\\\n])*"?|'[^'\n]*'?)`)
})
