package help

import (
	"embed"
	"strings"
)

// This file holds the long description of every command, for --help and for the man pages.
//
// In the text files, a line "== COMMAND PATH" begins the description of a command, and a line
// "== PROGRAM: TITLE" begins a further section of the program's man page. Blank lines separate
// paragraphs, "- " begins an item of a list, and indented lines are shown as they are.

//go:embed *.txt
var files embed.FS

// Description is the description of a command, or an additional section of a program's man page.
type Description struct {
	Command string // such as "gnt-cluster admin add"
	Section string // title of the man page section; empty for a command's description
	Text    string
}

// ListDescriptions returns all entries of the embedded text files, in the order in which they appear.
func ListDescriptions() []Description {
	var entries []Description
	names, _ := files.ReadDir(".") // embedded files are always readable
	for _, name := range names {
		content, _ := files.ReadFile(name.Name())
		for _, part := range strings.Split("\n"+string(content), "\n== ")[1:] {
			head, text, _ := strings.Cut(part, "\n")
			command, section, _ := strings.Cut(head, ": ")
			entries = append(entries, Description{command, section, strings.Trim(text, "\n")})
		}
	}
	return entries
}

// FindDescription returns the description of a command, or "" if it has none.
func FindDescription(commandPath string) string {
	for _, e := range ListDescriptions() {
		if e.Command == commandPath && e.Section == "" {
			return e.Text
		}
	}
	return ""
}
