package help

import (
	"regexp"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/spf13/cobra"
)

// Width is the line width, in columns, to which help pages are wrapped.
const Width = 80

// measureText returns the width of text in columns. It counts command names such as "gnt-node" in their
// longer form, "rolekey node", since they may be printed that way.
func measureText(text string) int {
	return utf8.RuneCountInString(strings.ReplaceAll(text, "gnt-", "rolekey "))
}

// wrapWords joins words into lines, wrapping at Width. The parameter first is a prefix for the
// first line. The other lines are indented by the given number of spaces. The given mark is
// appended to every line but the last.
func wrapWords(first string, words []string, indent int, mark string) string {
	if len(words) == 0 {
		return ""
	}

	text := ""
	line := first + words[0]
	for _, word := range words[1:] {
		if measureText(line+" "+word+mark) <= Width {
			line += " " + word
			continue
		}
		text += line + mark + "\n"
		line = strings.Repeat(" ", indent) + word
	}
	return text + line + "\n"
}

func wrapText(first, text string, indent int) string {
	return wrapWords(first, strings.Fields(text), indent, "")
}

// formatEntry formats one row of a two-column list. The term is on the left, and the text that
// describes it starts at the given column. If the term is too long, the text starts on the next line.
func formatEntry(term, text string, column int) string {
	term = "  " + term
	if len(term)+2 > column {
		return term + "\n" + wrapText(strings.Repeat(" ", column), text, column)
	}
	return wrapText(term+strings.Repeat(" ", column-len(term)), text, column)
}

// reflowParagraphs wraps paragraphs and the items of lists. Other indented lines stay as they are.
func reflowParagraphs(text string) (out string) {
	open := ""
	indent := 0
	for line := range strings.Lines(strings.Trim(strings.ReplaceAll(text, "\t", "  "), "\n")) {
		line = strings.TrimRight(line, " \n")
		switch {
		case strings.HasPrefix(line, "- "):
			out += wrapText("", open, indent)
			open = line
			indent = 2
		case line == "" || (line[0] == ' ' && indent == 0):
			out += wrapText("", open, indent) + line + "\n"
			open = ""
			indent = 0
		default:
			open += " " + line
		}
	}
	return out + wrapText("", open, indent)
}

// shellPiece matches a part of a shell command that must not be split across lines: a word, including
// any quoted strings in it, together with a preceding option name or pipe symbol.
var shellPiece = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?:--[a-z-]+ [^-|\s'"]|\| |'[^']*'|"[^"]*"|\S)+`)
})

// FormatExamples returns the examples of a command. Long lines are continued with a backslash, so
// that they can still be pasted into a shell.
func FormatExamples(cmd *cobra.Command) (text string) {
	for line := range strings.Lines(cmd.Example) {
		line = strings.TrimSuffix(line, "\n")
		if measureText(line) <= Width {
			text += line + "\n"
			continue
		}

		command, comment, found := strings.Cut(line, " # ")
		if found {
			text += "  # " + comment + "\n"
		}
		text += wrapWords("  ", shellPiece().FindAllString(command, -1), 6, ` \`)
	}
	return text
}
