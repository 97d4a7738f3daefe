package strictoml

import (
	"slices"

	"github.com/BurntSushi/toml"
)

// Document is a parsed TOML file whose keys are not known in advance. It is immutable.
type Document struct {
	Keys [][]string // full path of each table and key, in file order

	source *source
	root   map[string]any
}

// Parse parses text, the content of the file at path. Like Decode, it accepts any text encoding that
// package usertext supports.
func Parse(path, text string) (*Document, error) {
	s, err := decodeSource(path, []byte(text))
	if err != nil {
		return nil, err
	}
	return s.parse()
}

// ParseDecoded is like Parse, but is meant for a large file. It takes a text that usertext.Decode has
// returned, which saves two copies. It refuses a text that has more than the given number of entries:
// keys, tables, lists and unquoted list items.
func ParseDecoded(path string, decoded []byte, entries int) (*Document, error) {
	s, err := newSource(path, decoded, entries)
	if err != nil {
		return nil, err
	}
	return s.parse()
}

func (s *source) parse() (*Document, error) {
	d := &Document{source: s}
	meta, err := toml.Decode(s.text, &d.root)
	if err != nil {
		return nil, s.explainSyntax(err)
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

	s := d.source
	start := s.findKey(i)
	if list, _ := d.Value(key...).([]any); 0 < n && n <= len(list) {
		start += findItem(s.text[start:], n)
	}
	return s.convertLine(findLine(s.text, start))
}

// CheckConflictMarkers returns an error if a multi-line string contains a merge conflict marker, such as
// "<<<<<<<". Parse reports the markers in other places.
func (d *Document) CheckConflictMarkers() error { return d.source.checkConflictMarkers() }
