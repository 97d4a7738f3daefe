// Package strictoml reads configuration files in TOML (toml.io, v1.0). It refuses unknown
// keys and guesses nothing, and its errors name the line. Its functions may be used
// concurrently.
package strictoml

import (
	"fmt"
	"strings"

	"github.com/BurntSushi/toml"
)

// Decode decodes text, the content of the file at path, into a struct. The text may have
// any form that package usertext accepts. Errors begin with the path and, if known, the
// line.
func Decode(path, text string, into any) error {
	text, err := prepareText(path, text)
	if err != nil {
		return err
	}
	meta, err := toml.Decode(text, into)
	if err != nil {
		return explainSyntax(path, text, err)
	}
	if unknown := meta.Undecoded(); len(unknown) > 0 {
		return unknownKey(path, text, unknown[0])
	}
	return nil
}

// unknownKey returns the error for an unknown key, with its line.
func unknownKey(path, text string, key toml.Key) error {
	table := strings.Join(key[:len(key)-1], ".")
	here := table == ""
	n := 0
	for l := range strings.Lines(text) {
		n++
		name, isTable, ok := word(l)
		if isTable {
			here = name == table
			if ok && name == key.String() {
				return fmt.Errorf("%s:%d: unknown key %q", path, n, key)
			}
			continue
		}
		if ok && ((here && name == key[len(key)-1]) || name == key.String()) {
			return fmt.Errorf("%s:%d: unknown key %q", path, n, key)
		}
	}
	return fmt.Errorf("%s: unknown key %q", path, key)
}

// word returns the key or the table at the beginning of a line. It is used only for error
// texts, after the parser has checked the text.
func word(line string) (name string, table, ok bool) {
	line = strings.TrimSpace(line)
	switch {
	case line == "" || line[0] == '#':
		return "", false, false
	case line[0] == '[':
		name, _, ok = strings.Cut(strings.TrimLeft(line, "["), "]")
		return strings.TrimSpace(name), true, ok
	}
	name, _, ok = strings.Cut(line, "=")
	return strings.Trim(strings.TrimSpace(name), `"'`), false, ok
}
