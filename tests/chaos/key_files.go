package chaos

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
)

// spellings are lines that sshd accepts, for the type of a key and its public half.
var spellings = []string{"%s %s laptop", "no-X11-forwarding %s %s", "\t%s\t%s  ansible"}

// spellLine returns a line for a key that Rolekey did not write.
func spellLine(k *Key, spelling int) string {
	kind, public, _ := strings.Cut(k.formatPublic(), " ")
	return fmt.Sprintf(spellings[spelling%len(spellings)], kind, public)
}

// appendKeyLine adds a line to root's authorized_keys.
func appendKeyLine(n Node, line string) error {
	return appendLine(n.Machine().AuthorizedKeys(), line)
}

func appendLine(path, line string) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(f, line)
	return errors.Join(err, f.Close())
}

// editKeyLines replaces root's authorized_keys by a file with other lines.
func editKeyLines(n Node, edit func([]string) []string) error {
	path := n.Machine().AuthorizedKeys()
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	lines := edit(slices.Collect(strings.Lines(string(text))))
	if err := os.WriteFile(path+".edited", []byte(strings.Join(lines, "")), 0o600); err != nil {
		return err
	}
	return os.Rename(path+".edited", path)
}

// sortKeyLines has the effect of sort -u on root's authorized_keys.
func sortKeyLines(n Node) error {
	return editKeyLines(n, func(lines []string) []string { return slices.Compact(slices.Sorted(slices.Values(lines))) })
}

// deleteKeyLines deletes the lines that spellLine made for a key.
func deleteKeyLines(n Node, k *Key) error {
	return editKeyLines(n, func(lines []string) []string {
		for i := range spellings {
			lines = slices.DeleteFunc(lines, func(line string) bool { return line == spellLine(k, i)+"\n" })
		}
		return lines
	})
}
