package strictoml

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/BurntSushi/toml"

	"rolekey/internal/safetext"
)

// ErrOtherFormat is the error for a line that looks like YAML, JSON, Markdown or authorized_keys.
var ErrOtherFormat = errors.New("the file must be TOML")

// AdviceOnBackslash is appended to error messages about a string in which a backslash was probably not
// intended as an escape.
const AdviceOnBackslash = `in double quotes a backslash begins an escape; use single quotes, as in 'corp\bob'`

// ErrNoStatement is the error for a line that is neither a table header nor the start of a key/value
// pair.
var ErrNoStatement = errors.New("the line is neither a table header nor KEY = VALUE")

// maxExplained is the length in bytes up to which a line or statement is searched for common mistakes.
// Regular expressions are too slow for the megabytes that a line can have.
const maxExplained = 16 << 10

// maxMessage is the length in bytes to which a key or a message of the parser is truncated in an error.
const maxMessage = 400

// conflictMarker matches the beginning of a line that marks a merge conflict.
var conflictMarker = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(<{4}|>{4}|\|{4}|%{7}|(={4,}|\+{7,})( |\n|$))`)
})

// checkConflictMarkers returns an error if s contains a merge conflict marker, such as "<<<<<<<".
func (s *source) checkConflictMarkers() error {
	n := 0
	for line := range strings.Lines(s.text) {
		n++
		line = strings.TrimLeft(line, " \t")
		if strings.IndexAny(line[:min(len(line), 1)], "<>|%=+") == 0 && conflictMarker().MatchString(limitLength(line)) {
			return s.errorAt(n, errors.New("this line marks a merge conflict: keep the lines that are right, "+
				"and delete the others and all markers"))
		}
	}
	return nil
}

func limitLength(text string) string { return text[:min(len(text), maxExplained)] }

// findErrorLine returns the line of s.text on which the parser stopped. If it stopped at a line break,
// Position.Line is one too high, so the offset is used to correct it.
func (s *source) findErrorLine(perr toml.ParseError) int {
	return max(1, min(perr.Position.Line, findLine(s.text, perr.Position.Start+perr.Position.Len-1)))
}

// explainType is like explainSyntax for a text whose syntax is valid, but which has a value that the
// type of the destination field rejects.
func (s *source) explainType(err error) error {
	if perr, ok := errors.AsType[toml.ParseError](err); ok {
		return s.errorAt(s.findErrorLine(perr), nameKey(perr.LastKey, perr.Message))
	}

	// The parser gives the line of such an error only as a part of its message.
	message := regexp.MustCompile(`^toml: line \d+`).ReplaceAllStringFunc(err.Error(), func(start string) string {
		n, _ := strconv.Atoi(strings.TrimPrefix(start, "toml: line "))
		return fmt.Sprint("line ", s.convertLine(n))
	})
	return fmt.Errorf("%s: %s", s.path, plainKinds.Replace(message))
}

// explainSyntax turns an error from the TOML parser into a user-friendly error that contains the path
// and, if they are known, the line number and the key.
func (s *source) explainSyntax(err error) error {
	perr, ok := errors.AsType[toml.ParseError](err)
	if !ok {
		return fmt.Errorf("%s: %w", s.path, err)
	}
	if err := s.checkConflictMarkers(); err != nil {
		return err
	}

	n := s.findErrorLine(perr)
	above, bad := findStatement(s.text, n)
	if regexp.MustCompile(closedByNextValue).MatchString(above.text[max(0, len(above.text)-maxExplained):]) {
		return s.errorAt(above.line, errors.New(unclosed))
	}

	switch key := regexp.MustCompile(`^((?:[\w. \t-]|"[^"\n]*"|'[^'\n]*')+)=`).FindStringSubmatch(limitLength(bad.text)); {
	case key == nil:
		n, err = bad.line, explainHeader(bad, perr)
	case len(bad.text) <= maxExplained && isValid(bad.text):
		// The statement is valid by itself, so its key is a duplicate. The message omits the name of
		// the enclosing table, because the user may have meant the key for a different table.
		n, err = bad.line, fmt.Errorf("%.80q is set twice in one table: keep one, "+
			"or add the table header that is missing above this line", strings.TrimSpace(key[1]))
	default:
		n, perr.Message = explainValue(bad, n, safetext.CutText(perr.Message, maxMessage, "…"))
		err = nameKey(perr.LastKey, perr.Message)
	}
	return s.errorAt(n, err)
}

func isValid(text string) bool {
	_, err := toml.Decode(text, new(map[string]toml.Primitive))
	return err == nil
}

func nameKey(key, message string) error {
	if key != "" {
		message = safetext.CutText(key, maxMessage, "…") + ": " + message
	}
	return errors.New(safetext.Line(message))
}

const (
	// closedByNextValue matches a multi-line string whose closing quotes are missing, so that the
	// opening triple quotes of a later value terminate it.
	closedByNextValue  = `\n\s*\w+ += *("{3}|'{3})$`
	notUTF8            = "the line is not UTF-8 text: save the file as UTF-8"
	invisibleCharacter = `^([^#"']|"[^"]*"|'[^']*')*([^\PZ ]|\p{Cf})`
	adviceOnInvisible  = "the line has an invisible character, such as a no-break space: type the line again"
	unclosed           = "the value that begins here has no end: a closing bracket or quote is missing"
	typographicQuote   = `^[^#]*[“”„‘’]`
	adviceOnQuotes     = `the line has a typographic quote, but only " and ' begin and end a text`
)

// explainHeader returns a user-friendly error for a statement that is not a key/value pair, such as a
// malformed table header. The error omits perr.LastKey, which refers to the previous table.
func explainHeader(s statement, perr toml.ParseError) error {
	line, _, _ := strings.Cut(strings.Trim(s.text, " \t"), "\n")
	isText := utf8.ValidString(line)
	line = limitLength(line)
	matches := func(pattern string) bool { return regexp.MustCompile(pattern).MatchString(line) }

	switch name := regexp.MustCompile(`^\[(\w+)\.([^]"']*[^]"'\w.\s-][^]"']*)\]`).FindStringSubmatch(line); {
	case !isText:
		return errors.New(notUTF8)
	case matches(`^(#|$)`):
		return nameKey("", perr.Message)
	case isValid(line):
		return nameKey("", fmt.Sprintf("the table %.80s is defined twice: merge the two, or rename one", line[:strings.LastIndex(line, "]")+1]))
	case matches(typographicQuote):
		return errors.New(adviceOnQuotes)
	case matches(invisibleCharacter):
		return errors.New(adviceOnInvisible)
	case name != nil:
		return fmt.Errorf("this name needs quotes, as in [%s.%.80q]", name[1], name[2])
	case perr.LastKey == "" && matches("^(```|---|- |\\{|[\\w-]+:|(ssh|ecdsa|sk)-\\S+ AAAA)"):
		return ErrOtherFormat
	}
	return ErrNoStatement
}

// explainValue improves the parser's error message for a malformed value in s, given that the parser
// stopped on line n. It returns the line number and the message to report.
func explainValue(s statement, n int, message string) (int, string) {
	lines := strings.Split(strings.TrimSpace(s.text), "\n")
	i := min(n-s.line, len(lines)-1)
	matches := func(pattern string) bool { return regexp.MustCompile(pattern).MatchString(limitLength(lines[i])) }
	isInlineTable := regexp.MustCompile(`^[^=]*=\s*\{`).MatchString(limitLength(lines[0]))
	beginsNext := i > 0 && (matches(`^\s*\[+\s*[A-Za-z]`) || (!isInlineTable && matches(`^\s*[\w.-]+\s*=`)))

	switch comma := s.findMissingComma(n); {
	case beginsNext:
		return s.line, unclosed
	case comma > 0:
		return comma, "a comma is missing after this entry"
	case !utf8.ValidString(lines[i]):
		message = notUTF8
	case matches(invisibleCharacter):
		message = adviceOnInvisible
	case matches(typographicQuote):
		message += "; " + adviceOnQuotes
	case matches(`^[^#']*"[^"]*\\[^"\\]`):
		message += "; " + AdviceOnBackslash
	case s.isOpen && i == len(lines)-1:
		return s.line, unclosed
	case matches(`^[^=]*=\s*\d+[-./]\d+[-./]\d+(\s|T|$)`):
		message += "; want a date that exists, in the form 2027-03-01"
	case matches(`^([^="']*=)?[\s\[]*[A-Za-z][^"']*$`):
		message += "; a text needs quotes"
	}
	return n, message
}

// plainKinds rephrases the parser's error about a value of the wrong type.
var plainKinds = strings.NewReplacer(
	wrongType+"string", "a text in quotes", wrongType+"[]any", "a list", wrongType+"map[string]any", "a table",
	wrongType+"int64", "a number", wrongType, "of the kind ",
	wantedType+"slice", `want a list: ["…"]`, wantedType+"string", "want a text in quotes", wantedType+"integer", "want one number", wantedType, "want ",
)

const (
	wrongType  = "incompatible types: TOML value has type "
	wantedType = "destination has type "
)
