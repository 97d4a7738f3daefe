package strictoml

import (
	"iter"
	"strings"
)

// The TOML parser reports the position at which it stopped, which may be many lines after the actual
// mistake. The functions in this file find better positions for error messages. They never affect how a
// file is interpreted.

// scanTokens yields the tokens of a TOML text with their offsets. A token is a whole quoted string or
// any other single byte. Comments, spaces and tabs are skipped.
func scanTokens(text string) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		for at := 0; at < len(text); {
			token := text[at : at+1]
			if strings.Contains(`#"'`, token) {
				token = commentOrString().FindString(text[at:])
			}
			if !strings.Contains("# \t", token[:1]) && !yield(at, token) {
				return
			}
			at += len(token)
		}
	}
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

// findStatement returns the statement that includes line n. The text before that line must be valid.
func findStatement(text string, n int) statement {
	start := 0
	depth := 0
	line := 1

	for at, token := range scanTokens(text + "\n") {
		depth += countDepth(token)
		if token == "\n" && depth <= 0 {
			if line >= n {
				return statement{text[start:at], findLine(text, start), false}
			}
			start = min(at+1, len(text))
		}
		line += strings.Count(token, "\n")
	}

	return statement{text[start:], findLine(text, start), true}
}

// findMissingComma checks whether the first string on line n follows another string without a comma in
// between. If so, it returns the line on which the earlier string ends. Otherwise it returns 0.
func (s statement) findMissingComma(n int) int {
	line := s.line
	previous := 0

	for _, token := range scanTokens(s.text) {
		isString := token[0] == '"' || token[0] == '\''
		if line == n && isString {
			return previous
		}

		line += strings.Count(token, "\n")
		if isString {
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
