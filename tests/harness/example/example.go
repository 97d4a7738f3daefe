// Package example reads what a guide or the README of an example tells its reader to do.
//
// Commands stand in console blocks. A file is a code block, or a link to a file beside the page.
// Its first line is a comment of the form "[add to [<ELEMENT> in]] PATH on MACHINE, ...".
package example

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"rolekey/tests/harness/kit"
)

// File is a file to install.
type File struct {
	Path, Text string
	IsAdded    bool   // to what the machine has at Path
	Element    string // of XML, to which it is added
}

// Action is a command to run on the machine Where, or else a file to install there.
type Action struct {
	kit.Step
	File
}

var (
	// instruction matches a prompt, a link to a file (1), or a block that begins with a comment (2).
	instruction = regexp.MustCompile(`(?m)^    \w+[#$] |<([\w.-]+)>` + "`__" + `|^\.\. code-block:: \w+\n\n(    # .*\n(?:    .*\n|\n)+)`)
	destination = regexp.MustCompile(`^(?:#|<!--) (add to )?(?:<(\w+)> in )?(\S+) on (\w+(?:, \w+)*)`)
	indentation = regexp.MustCompile(`(?m)^    `)
)

// ReadText returns the content of a page or a file.
func ReadText(t testing.TB, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// ListActions returns the actions in a section of the page at path, in their order. The section
// must have a command.
func ListActions(t testing.TB, path, title string) (actions []Action) {
	t.Helper()
	page := ReadText(t, path)
	section, err := kit.Section(page, title)
	if err != nil {
		t.Fatalf("%s: %v", path, err)
	}
	steps, err := kit.Commands(page, title)
	if err != nil {
		t.Fatalf("%s: %v", path, err)
	}
	for _, m := range instruction.FindAllStringSubmatch(section, -1) {
		switch link, block := m[1], m[2]; {
		case strings.HasSuffix(link, ".rst"):
		case link != "":
			actions = append(actions, parseFile(t, ReadText(t, filepath.Join(filepath.Dir(path), link)))...)
		case block != "":
			actions = append(actions, parseFile(t, indentation.ReplaceAllString(block, ""))...)
		case len(steps) == 0:
			t.Fatalf("%s: section %q has a prompt that begins no command", path, title)
		default:
			steps[0].Command = RepeatEdit(steps[0].Command)
			actions, steps = append(actions, Action{Step: steps[0]}), steps[1:]
		}
	}
	return actions
}

// parseFile returns an action for each machine in the file's first line.
func parseFile(t testing.TB, text string) (actions []Action) {
	t.Helper()
	m := destination.FindStringSubmatch(text)
	if m == nil {
		t.Fatalf("a file does not begin with \"# PATH on MACHINE, ...\":\n%s", text)
	}
	for where := range strings.SplitSeq(m[4], ", ") {
		actions = append(actions, Action{kit.Step{Where: where}, File{Path: m[3], Text: text, IsAdded: m[1] != "", Element: m[2]}})
	}
	return actions
}

var editsFile = regexp.MustCompile(`>>|sed -i|sh <`)

// RepeatEdit returns a command that edits a file so that it runs twice, and any other command as it is.
func RepeatEdit(command string) string {
	if !editsFile.MatchString(command) {
		return command
	}
	return command + " && { " + command + "; }"
}
