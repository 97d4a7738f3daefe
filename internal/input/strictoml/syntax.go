package strictoml

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/BurntSushi/toml"

	"rolekey/internal/safetext"
)

// ErrOtherFormat is the error for a line that looks like YAML, JSON, Markdown or authorized_keys.
var ErrOtherFormat = errors.New("the file must be TOML")

// AdviceOnBackslash is for a text in which an escape was probably not meant.
const AdviceOnBackslash = `in double quotes a backslash begins an escape; use single quotes, as in 'corp\bob'`

// explainSyntax returns the parser's error with the path and, if known, the line and the key. The parser
// names the key before the line if the line has none, so that one is left out.
func explainSyntax(path, text string, err error) error {
	perr, ok := errors.AsType[toml.ParseError](err)
	if !ok {
		return fmt.Errorf("%s: %s", path, plainKinds.Replace(err.Error()))
	}
	lines, where, line := strings.Split(text, "\n"), path+": ", ""
	if n := perr.Position.Line; n > 0 {
		where, line = fmt.Sprintf("%s:%d: ", path, n), strings.TrimSpace(lines[min(n, len(lines))-1])
	}
	matches := func(pattern string) bool { return regexp.MustCompile(pattern).MatchString(line) }
	if perr.LastKey != "" && !strings.HasPrefix(line, "[") {
		where += perr.LastKey + ": "
	}
	switch name := regexp.MustCompile(`^\[(\w+)\.([^]"']*[^]"'\w.\s-][^]"']*)\]`).FindStringSubmatch(line); {
	case matches(`^[^#]*[“”„‘’]`):
		perr.Message += `; the line has a typographic quote, but only " and ' begin and end a text`
	case name != nil:
		perr.Message = fmt.Sprintf("this name needs quotes, as in [%s.%.80q]", name[1], name[2])
	case matches(`^[^#']*"[^"]*\\[^"\\]`):
		perr.Message += "; " + AdviceOnBackslash
	case perr.LastKey == "" && matches("^(```|---|- |\\{|[\\w-]+:|(ssh|ecdsa|sk)-\\S+ AAAA)"):
		return fmt.Errorf("%s%w", safetext.Line(where), ErrOtherFormat)
	}
	return errors.New(safetext.Line(where + perr.Message))
}

// plainKinds rephrases the parser's error about a value of the wrong type.
var plainKinds = strings.NewReplacer(
	"toml: line ", "line ", wrongType+"string", "a text in quotes", wrongType+"[]any", "a list", wrongType+"map[string]any", "a table",
	wrongType+"int64", "a number", wrongType, "of the kind ",
	wantedType+"slice", `want a list: ["…"]`, wantedType+"string", "want a text in quotes", wantedType+"integer", "want one number", wantedType, "want ",
)

const (
	wrongType  = "incompatible types: TOML value has type "
	wantedType = "destination has type "
)
