package output

import (
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"golang.org/x/sys/unix"

	"rolekey/internal/safetext"
)

// A command that is pasted must have no line break, and messages have commands within their sentences.
// So lines break only within and around clauses that are clearly English. All else is left to the terminal.
var (
	wordPattern = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?:\S*=)?(?:"[^"]*"|'[^']*')\S*|\S+`) })
	// commandPattern matches a program that messages name, an option, or the syntax of a shell.
	commandPattern = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(^|[ (])(gnt-|rolekey |systemctl |journalctl |ssh-|ssh |--?\w|` +
			`noded (check|deny|join|leave|status|trust)\b)|[|&<>$]`)
	})
	englishWords = strings.Fields("a an and are because by cannot does has have is it its no not of on that the this to was which with")
)

// findWrapWidth returns the width of a terminal that reports it, or 0.
func findWrapWidth(w io.Writer) int {
	if f, ok := safetext.Raw(w).(*os.File); ok {
		if size, err := unix.IoctlGetWinsize(int(f.Fd()), unix.TIOCGWINSZ); err == nil {
			return int(size.Col)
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

// wrapLine indents further lines by three columns, so that a node's words look neither like a message
// of their own nor like a command.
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

// splitAtBreaks returns the parts of a line between which it may break.
func splitAtBreaks(line string) (pieces []string) {
	isOpen := false // the last piece may be the beginning of a command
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

// splitClauses returns the words of a line, divided at punctuation. A quotation is one word.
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
