package main

import (
	"path/filepath"
	"regexp"
	"strings"
)

const pageWidth = 100

// special matches the words in plain text that become reStructuredText links or literals. Group 1 is
// the preceding character, and group 2 is the word.
var special = regexp.MustCompile(`(^|[ (])(` + strings.Join([]string{
	`docs/[\w/-]+\.rst(?:#[\w-]+)?`,  // a page of the documentation
	`"[^" ](?:[^"]*[^" ])?"`,         // a quotation
	`--?[a-zA-Z][\w-]*(?:=[\w-]+)?`,  // an option
	`~?/[\w./-]*[\w/]`,               // a path
	`\$[A-Z_]+|[a-z]\w*_\w*[a-z0-9]`, // a variable or an identifier
}, "|") + `)`)

var escapes = strings.NewReplacer(`\`, `\\`, "*", `\*`, "`", "\\`", "|", `\|`, "_", `\_`)

// convertText converts plain text, in the format that package help describes, to reStructuredText.
// Links are made relative to the page at path.
func convertText(text, path, indent string) string {
	var blocks []string
	for paragraph := range strings.SplitSeq(strings.Trim(text, "\n"), "\n\n") {
		switch {
		case strings.HasPrefix(strings.TrimSpace(paragraph), "- "):
			var items []string
			for _, item := range itemStart.Split(paragraph, -1)[1:] {
				items = append(items, wrapWords(indent+"- ", convertInline(item, path)))
			}
			blocks = append(blocks, strings.Join(items, "\n"))
		case strings.HasPrefix(paragraph, " "):
			blocks = append(blocks, indent+"::", indent+strings.ReplaceAll(paragraph, "\n", "\n"+indent))
		default:
			blocks = append(blocks, wrapWords(indent, convertInline(paragraph, path)))
		}
	}
	return strings.Join(blocks, "\n\n")
}

var itemStart = regexp.MustCompile(`(?m)^ *- `)

// convertInline converts one paragraph to reStructuredText. References to documentation pages become
// links. Options, paths, identifiers and quoted strings become literals. All other text is escaped.
func convertInline(text, path string) string {
	text = strings.Join(strings.Fields(text), " ")
	markup, done := "", 0
	for _, match := range special.FindAllStringSubmatchIndex(text, -1) {
		start, end := match[4], match[5]
		if end < len(text) && !strings.Contains(" .,;:)'", text[end:end+1]) {
			continue // inline markup cannot end in the middle of a word
		}

		markup += escapes.Replace(text[done:start])
		if word := text[start:end]; strings.HasPrefix(word, "docs/") {
			markup += formatLink(word, path)
		} else {
			markup += "``" + strings.Trim(word, `"`) + "``"
		}
		done = end
	}
	return markup + escapes.Replace(text[done:])
}

// formatLink returns a reStructuredText link to the target. The parameter from is the page that
// will contain the link. The link's text is the target's file name, because the reader of a man
// page cannot follow links.
func formatLink(target, from string) string {
	label, section, _ := strings.Cut(target, "#")
	if section != "" {
		label += " (" + strings.ReplaceAll(section, "-", " ") + ")"
	}
	relative, _ := filepath.Rel(filepath.Dir(from), target) // cannot fail: both paths are relative to the repository root
	return "`" + label + " <" + relative + ">`__"
}

// unbreakable matches text that must not be split across lines: a word, or a whole reStructuredText
// literal, which may contain spaces.
var unbreakable = regexp.MustCompile("(?:``[^`]+``|\\S)+")

// wrapWords wraps markup at pageWidth. The first line begins with prefix, and the other lines are
// indented by the length of prefix.
func wrapWords(prefix, markup string) string {
	text, line := "", prefix
	for i, word := range unbreakable.FindAllString(markup, -1) {
		switch {
		case i == 0:
			line += word
		case len(line)+1+len(word) > pageWidth:
			text, line = text+line+"\n", strings.Repeat(" ", len(prefix))+word
		default:
			line += " " + word
		}
	}
	return text + line
}

// makeSentence capitalizes a phrase and ends it with a period.
func makeSentence(phrase string) string {
	if phrase == "" {
		return ""
	}
	return strings.ToUpper(phrase[:1]) + strings.TrimSuffix(phrase[1:], ".") + "."
}
