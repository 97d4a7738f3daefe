package strictoml

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"rolekey/internal/input/usertext"
)

// source is a file that is ready for the parser: it is within the limits, and has no empty lines or
// comment lines. These are left out because the parser copies its input twice, and for an error
// allocates memory for every line.
type source struct {
	path string
	text string // empty, or ends with a line break

	gaps []gap // the places where lines were left out, in file order
	keys []int // offset in text of each table header and of each key's "=", in file order
}

// gap records that lines were left out before a line of source.text.
type gap struct {
	line    int32 // number of the line in source.text
	omitted int32 // total number of lines that were left out before it
}

// readSource reads the configuration file at path.
func readSource(path string) (*source, error) {
	content, err := usertext.ReadBytes(path, nil, MaxFile)
	if err != nil {
		return nil, fmt.Errorf("read configuration: %w", err)
	}
	return decodeSource(path, content)
}

// decodeSource is newSource for content in any encoding that package usertext supports.
func decodeSource(path string, content []byte) (*source, error) {
	text, err := usertext.Decode(content)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return newSource(path, text, maxEntries)
}

// newSource prepares decoded, a result of usertext.Decode, for the parser. It returns an error if the
// text exceeds a limit. The parameter entries takes the place of maxEntries.
func newSource(path string, decoded []byte, entries int) (*source, error) {
	// Remove byte order marks at the start of a line, which appear when files are joined with cat.
	if mark := []byte("\n\ufeff"); bytes.Contains(decoded, mark) {
		decoded = bytes.ReplaceAll(decoded, mark, []byte("\n"))
	}

	s := &source{path: path}
	if err := s.keepLines(string(decoded)); err != nil {
		return nil, err
	}
	return s, s.checkStructure(entries)
}

// keepLines sets s.text to text without its empty lines and comment lines, and records them in s.gaps.
// A comment that TOML forbids is kept, so that the parser refuses it.
func (s *source) keepLines(text string) error {
	var parts []string // the runs of adjacent lines that are kept
	var kept, omitted int32
	run := 0

	for at := 0; at < len(text); {
		line := cutLine(text[at:])
		if isIgnorable(line) {
			if run < at {
				parts = append(parts, text[run:at])
			}
			at += len(line)
			run = at
			omitted++
			continue
		}

		if run == at {
			s.gaps = append(s.gaps, gap{kept + 1, omitted})
		}
		at += len(line)
		kept += int32(strings.Count(line, "\n"))
		if kept > maxLines {
			return fmt.Errorf("%s:%d: more than %d lines, apart from comments and empty lines", s.path, omitted+maxLines+1, maxLines)
		}
	}

	parts = append(parts, text[run:])
	if run < len(text) && !strings.HasSuffix(text, "\n") {
		parts = append(parts, "\n")
	}
	s.text = strings.Join(parts, "")
	return nil
}

// isIgnorable reports whether line is empty or only a valid comment.
func isIgnorable(line string) bool {
	line = strings.TrimLeft(strings.TrimSuffix(line, "\n"), " \t")
	if line == "" || line[0] != '#' {
		return line == ""
	}

	isControl := func(r rune) bool { return (r < ' ' && r != '\t') || r == 0x7f }
	return utf8.ValidString(line) && !strings.ContainsFunc(line, isControl)
}

// findKey returns the offset in s.text of the key with index i in the parser's list of keys.
func (s *source) findKey(i int) int {
	if i >= len(s.keys) { // only if the parser accepts text that is not TOML
		return len(s.text)
	}
	return s.keys[i]
}

// convertLine returns the number that line n of s.text has in the file.
func (s *source) convertLine(n int) int {
	i, _ := slices.BinarySearchFunc(s.gaps, n+1, func(g gap, n int) int { return cmp.Compare(int(g.line), n) })
	if i == 0 {
		return n
	}
	return n + int(s.gaps[i-1].omitted)
}

// errorAt prefixes err with the path, and with the number that line n of s.text has in the file.
func (s *source) errorAt(n int, err error) error {
	return fmt.Errorf("%s:%d: %w", s.path, s.convertLine(n), err)
}
