// Package strictoml reads configuration files in TOML (toml.io, v1.0). It rejects unknown keys, does
// not guess what malformed input means, and reports errors with line numbers. Its functions may be used
// concurrently.
package strictoml

import (
	"fmt"
	"strings"

	"github.com/BurntSushi/toml"
)

// Decode decodes text, the content of the file at path, into a struct, and rejects unknown keys. The
// text may use any encoding that package usertext supports. Errors begin with the path and, if it is
// known, the line number.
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
		name, isTable, ok := parseLineStart(l)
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

// parseLineStart returns the name of the key or table that a line of TOML begins with; table is true for a table
// header. It is used only to build error messages, after the parser has validated the text.
func parseLineStart(line string) (name string, table, ok bool) {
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
