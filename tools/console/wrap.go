package console

import (
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"golang.org/x/term"

	"rolekey/internal/safetext"
)

// These patterns decide where a long message may be wrapped. Messages can contain commands in the
// middle of a sentence, and a line break would ruin such a command when it is pasted. So breaks are
// inserted only within and around clauses that are clearly English prose. The terminal wraps the rest.
var (
	wordPattern = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?:\S*=)?(?:"[^"]*"|'[^']*')\S*|\S+`) })
	// commandPattern matches text that suggests a command line: the name of a program that messages
	// mention, an option, or a shell operator.
	commandPattern = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(^|[ (])(gnt-|rolekey |systemctl |journalctl |ssh-|ssh |--?\w|` +
			`noded (check|deny|join|leave|status|trust)\b)|[|&<>$]`)
	})
	englishWords = strings.Fields("a an and are because by cannot does has have is it its no not of on that the this to was which with")
)

// findWrapWidth returns the width of the terminal that w writes to. It returns 0 if w is not a terminal
// or the width is unknown.
func findWrapWidth(w io.Writer) int {
	if f, ok := safetext.Raw(w).(*os.File); ok {
		if width, _, err := term.GetSize(int(f.Fd())); err == nil {
			return width
		}
	}
	return 0
}

// wrapProse breaks long lines, except commands and rows of tables. A width of 0 changes nothing.
func wrapProse(text string, width int) string {
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		isVerbatim := strings.HasPrefix(line, commandIndent) || strings.Contains(strings.TrimSpace(line), "  ")
		if width > 0 && utf8.RuneCountInString(line) > width && !isVerbatim {
			lines[i] = wrapLine(line, width)
		}
	}
	return strings.Join(lines, "\n")
}

// wrapLine wraps line at width, and indents the continuation lines by three spaces. That way, text
// quoted from another node cannot look like a separate message (no indentation) or a suggested command
// (four spaces).
func wrapLine(line string, width int) string {
	var lines []string
	current := line[:len(line)-len(strings.TrimLeft(line, " "))]
	for i, piece := range splitAtBreaks(line) {
		switch {
		case i == 0:
			current += piece
		case utf8.RuneCountInString(current+" "+piece) <= width:
			current += " " + piece
		default:
			lines = append(lines, current)
			current = "   " + piece
		}
	}
	return strings.Join(append(lines, current), "\n")
}

// splitAtBreaks splits line at the places where a line break is allowed. Prose is split into words,
// while text that may be a command stays in one piece.
func splitAtBreaks(line string) (pieces []string) {
	isOpen := false // true if the last piece may be a command that continues in the next clause
	for _, clause := range splitClauses(line) {
		text := strings.Join(clause, " ")
		isEnglish := !commandPattern().MatchString(text) &&
			slices.ContainsFunc(clause, func(word string) bool { return slices.Contains(englishWords, strings.ToLower(word)) })

		switch {
		case isEnglish:
			pieces = append(pieces, clause...)
		case isOpen:
			pieces[len(pieces)-1] += " " + text
		default:
			pieces = append(pieces, text)
		}
		isOpen = !isEnglish && !strings.HasSuffix(text, ",")
	}
	return pieces
}

// splitClauses splits line into clauses at punctuation marks, and returns the words of each clause. A
// quoted string is treated as one word.
func splitClauses(line string) (clauses [][]string) {
	words := wordPattern().FindAllString(line, -1)
	begin := 0
	for i, word := range words {
		if strings.ContainsAny(word[len(word)-1:], ".,;:") || i == len(words)-1 {
			clauses = append(clauses, words[begin:i+1])
			begin = i + 1
		}
	}
	return clauses
}
