package strictoml

import (
	"iter"
	"strings"
)

// The functions in this file split a text into tokens and lines without parsing it. They serve to check
// the limits, and to find positions for error messages: the TOML parser reports the position at which it
// stopped, which may be many lines after the actual mistake.

// scanTokens yields the tokens of a TOML text with their offsets. A token is a whole quoted string, a
// line break, one of the characters []{}=,. or a word of other characters. Comments, spaces and tabs are
// skipped.
func scanTokens(text string) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		for at := 0; at < len(text); {
			token := cutToken(text[at:])
			isSkipped := token[0] == '#' || token[0] == ' ' || token[0] == '\t'
			if !isSkipped && !yield(at, token) {
				return
			}
			at += len(token)
		}
	}
}

// cutToken returns the token, comment, space or tab with which text begins. The text must not be empty.
func cutToken(text string) string {
	if text[0] == '#' {
		comment, _, _ := strings.Cut(text, "\n")
		return comment
	}
	if isString(text) {
		return cutString(text)
	}

	for i := range len(text) {
		switch text[i] {
		case '[', ']', '{', '}', '=', ',', '.', '\n', ' ', '\t', '#', '"', '\'':
			return text[:max(i, 1)]
		}
	}
	return text
}

func isString(token string) bool { return token[0] == '"' || token[0] == '\'' }

// cutString returns the string with which text begins, including its quotes. An unterminated string
// ends before the line break or, if it is a multi-line string, with the text.
func cutString(text string) string {
	quote := text[0]
	end := text[:1]
	if len(text) >= 3 && text[1] == quote && text[2] == quote {
		end = text[:3]
	}
	isMultiline := len(end) > 1

	for i := len(end); i < len(text); i++ {
		switch c := text[i]; {
		case c == '\\' && quote == '"' && !strings.HasPrefix(text[i+1:], "\n"):
			i++
		case c == '\n' && !isMultiline:
			return text[:i]
		case c == quote && strings.HasPrefix(text[i:], end):
			// The content of a multi-line string may end with quotes.
			for isMultiline && strings.HasPrefix(text[i+1:], end) {
				i++
			}
			return text[:i+len(end)]
		}
	}
	return text
}

// cutLine returns the first line of text with its line break. A multi-line string does not end the line.
func cutLine(text string) string {
	at := 0
	for at < len(text) && text[at] != '\n' {
		at += len(cutToken(text[at:]))
	}
	return text[:min(at+1, len(text))]
}

// countDepth returns 1 for an opening bracket, -1 for a closing one, and otherwise 0.
func countDepth(token string) int {
	switch token {
	case "[", "{":
		return 1
	case "]", "}":
		return -1
	}
	return 0
}

// findLine returns the number of the line that contains the given byte offset, counting from 1. A line
// break belongs to the line that it terminates.
func findLine(text string, at int) int {
	return strings.Count(text[:max(0, min(at, len(text)))], "\n") + 1
}

// statement is a table header, or a key with its value.
type statement struct {
	text   string
	line   int  // number of the statement's first line
	isOpen bool // true if the file ends before the statement is complete
}

// findStatement returns the statement that includes line n, and the statement above it, which is empty
// if there is none. The text must end with a line break, and be valid before line n.
func findStatement(text string, n int) (above, found statement) {
	found.line = 1
	start := 0
	depth := 0
	line := 1

	for at, token := range scanTokens(text) {
		depth += countDepth(token)
		if token == "\n" && depth <= 0 {
			found.text = text[start:at]
			if line >= n {
				return above, found
			}
			above, found = found, statement{line: line + 1}
			start = at + 1
		}
		line += strings.Count(token, "\n")
	}

	found.text = text[start:]
	found.isOpen = true
	return above, found
}

// findMissingComma checks whether the first string on line n follows another string without a comma in
// between. If so, it returns the line on which the earlier string ends. Otherwise it returns 0.
func (s statement) findMissingComma(n int) int {
	line := s.line
	previous := 0

	for _, token := range scanTokens(s.text) {
		if line == n && isString(token) {
			return previous
		}

		line += strings.Count(token, "\n")
		if isString(token) {
			previous = line
		} else if token != "\n" {
			previous = 0
		}
	}
	return 0
}

// findItem returns the offset of the nth item (counting from 1) of the first list in text, or 0 if
// there is no such item.
func findItem(text string, n int) int {
	depth := 0
	isNext := false
	for at, token := range scanTokens(text) {
		if token == "\n" {
			continue
		}

		if isNext {
			n--
			if n == 0 {
				return at
			}
		}

		depth += countDepth(token)
		if depth == 0 && token == "]" {
			break
		}
		isNext = depth == 1 && (token == "[" || token == ",")
	}
	return 0
}
