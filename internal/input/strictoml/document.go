package strictoml

import (
	"errors"
	"slices"
	"strings"

	"github.com/BurntSushi/toml"
)

// Document is a parsed TOML file whose keys are not known in advance. It is immutable.
type Document struct {
	Keys [][]string // full path of each table and key, in file order

	text string
	root map[string]any
}

// Parse parses text, the content of the file at path. Like Decode, it accepts any text encoding that
// package usertext supports.
func Parse(path, text string) (*Document, error) {
	text, err := prepareText(path, text)
	if err != nil {
		return nil, err
	}

	d := &Document{text: text}
	meta, err := toml.Decode(d.text, &d.root)
	if err != nil {
		return nil, explainSyntax(path, text, err)
	}

	for _, k := range meta.Keys() {
		d.Keys = append(d.Keys, k)
	}
	return d, nil
}

// Value returns the value of a key: a string, a bool, an int64, []any, map[string]any, or
// another type of package toml. It returns nil if there is no such key.
func (d *Document) Value(key ...string) any {
	var value any = d.root
	for _, k := range key {
		table, _ := value.(map[string]any)
		value = table[k]
	}
	return value
}

// Line returns the number of the line on which key, or the first key nested in it, is defined. It
// returns 0 if there is no such key.
func (d *Document) Line(key ...string) int { return d.FindItemLine(0, key...) }

// FindItemLine returns the line number of the nth item (counting from 1) of the list that is the value
// of key. If there is no such item, it returns the line of the key itself, as Line does.
func (d *Document) FindItemLine(n int, key ...string) int {
	i := slices.IndexFunc(d.Keys, func(k []string) bool { return len(k) >= len(key) && slices.Equal(k[:len(key)], key) })
	if i < 0 {
		return 0
	}

	var at toml.ParseError
	if !errors.As(provokeError(d.text, d.Keys[i]), &at) {
		return 0
	}

	// Compute the line from the offset, because Position.Line is the last line of a multi-line string.
	start := min(at.Position.Start, len(d.text))
	if list, _ := d.Value(key...).([]any); 0 < n && n <= len(list) {
		start = len(strings.TrimSuffix(d.text[:start], "["))
		start += findItem(d.text[start:], n)
	}
	return findLine(d.text, start)
}

// refuser is a toml.Unmarshaler that rejects every value.
type refuser struct{}

func (refuser) UnmarshalTOML(any) error { return errors.New("refused") }

// provokeError provokes a decoding error for the value of key and returns that error. It is used to locate
// the key, because the TOML parser reveals positions only in errors.
func provokeError(text string, key []string) error {
	var table map[string]toml.Primitive
	meta, err := toml.Decode(text, &table)
	for _, k := range key[:len(key)-1] {
		value := table[k]
		table = nil
		err = errors.Join(err, meta.PrimitiveDecode(value, &table))
	}
	if err != nil {
		return err
	}
	return meta.PrimitiveDecode(table[key[len(key)-1]], new(refuser))
}
