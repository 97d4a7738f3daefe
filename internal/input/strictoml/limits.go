package strictoml

import (
	"fmt"
	"regexp"
	"strings"
	"sync"

	"github.com/BurntSushi/toml"

	"rolekey/internal/input/usertext"
)

// MaxFile is the size of the largest file that DecodeFile reads.
const MaxFile = 256 << 10

// maxDepth limits the nesting of tables and lists, and the parts of a key. The parser needs time
// and memory that grow with the square of both.
const maxDepth = 16

// DecodeFile is Decode for the file at path.
func DecodeFile(path string, into any) error {
	text, err := readFile(path)
	if err != nil {
		return err
	}
	return Decode(path, text, into)
}

// DecodeKnownKeys is DecodeFile for the file of another program, which judges the other keys.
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

// prepareText returns the text for the parser, or refuses it.
func prepareText(path, text string) (string, error) {
	decoded, err := usertext.Decode([]byte(text))
	if err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	text = strings.ReplaceAll(string(decoded), "\n\ufeff", "\n") // cat joins files with their byte order marks
	if at := findExcessDepth(text); at >= 0 {
		return "", fmt.Errorf("%s:%d: more than %d nested tables, lists or parts of a key", path, findLine(text, at), maxDepth)
	}
	return text, nil
}

// findExcessDepth returns the offset at which text exceeds maxDepth, or -1.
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

// commentOrString matches a comment or a string of one of the four kinds, also one without an end.
var commentOrString = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(?:#.*` +
		`|"""(?s:\\.|[^\\])*?(?:"{3,5}|\\?\z)|'''(?s:.)*?(?:'{3,5}|\z)` +
		`|"(?:\\.|[^"\\\n])*"?|'[^'\n]*'?)`)
})
