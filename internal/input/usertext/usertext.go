// Package usertext parses user input: times, durations, and text files in the encodings that editors,
// Windows, spreadsheets and mail programs produce. It either accepts an input completely or rejects it,
// and never uses just a part. Its functions may be used concurrently.
package usertext

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"iter"
	"strings"
	"unicode"

	xunicode "golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Read returns the decoded text of a file; "-" means stdin. It refuses files larger than
// limit bytes. Its errors never contain parts of the text.
func Read(path string, stdin io.Reader, limit int64) ([]byte, error) {
	b, err := ReadBytes(path, stdin, limit)
	if err != nil {
		return nil, err
	}
	text, err := Decode(b)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", NameFile(path), err)
	}
	return text, nil
}

// Trim removes the blanks around each line, because copied keys are often indented.
func Trim(text []byte) []byte {
	out := make([]byte, 0, len(text)+1)
	for line := range bytes.Lines(text) {
		out = append(append(out, bytes.TrimSpace(line)...), '\n')
	}
	return out
}

// Decode removes a byte order mark, converts UTF-16 with a byte order mark to UTF-8, and converts line
// ends to "\n". It does not change other bytes. The result never shares memory with b.
func Decode(b []byte) ([]byte, error) {
	text, _, err := transform.Bytes(xunicode.BOMOverride(transform.Nop), b)
	if err != nil || isDamaged(b, text) {
		return nil, errors.New("it begins as UTF-16, but is incomplete or damaged: save it as UTF-8")
	}
	if bytes.IndexByte(text, 0) >= 0 {
		return nil, errors.New("it contains zero bytes, so it is not UTF-8 text: if it is the right file, save it as UTF-8")
	}
	return convertLineEnds(text), nil
}

// isDamaged reports whether text, the decoded form of b, has a U+FFFD that b does not have. The decoder
// substitutes that character for invalid UTF-16, and reports no error.
func isDamaged(b, text []byte) bool {
	if !bytes.Contains(text, []byte("\ufffd")) || bytes.HasSuffix(b, text) {
		return false
	}

	encoded := make([]byte, 0, len(b)+2)
	for _, order := range []xunicode.Endianness{xunicode.LittleEndian, xunicode.BigEndian} {
		encoded, _, _ = transform.Append(xunicode.UTF16(order, xunicode.UseBOM).NewEncoder(), encoded[:0], text)
		if bytes.Equal(encoded, b) {
			return false
		}
	}
	return true
}

// convertLineEnds replaces "\r\n" and "\r" by "\n". It works in place, so that a large text needs no
// more memory, and a secret leaves no further copy.
func convertLineEnds(text []byte) []byte {
	out := text[:0]
	var previous byte
	for _, c := range text {
		switch {
		case c == '\r':
			out = append(out, '\n')
		case c != '\n' || previous != '\r':
			out = append(out, c)
		}
		previous = c
	}

	clear(text[len(out):])
	return out
}

// HasByteOrderMark reports whether b begins with a byte order mark that Decode would remove.
func HasByteOrderMark(b []byte) bool {
	start := b[:min(len(b), len("\ufeff"))]
	decoded, _, _ := transform.Bytes(xunicode.BOMOverride(transform.Nop), start)
	return !bytes.Equal(decoded, start)
}

// Lines yields the lines of text with their line numbers, trimmed of surrounding white space. It skips
// empty lines and lines that begin with #. The text should have been normalized with Decode.
func Lines(text []byte) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		n := 0
		for line := range strings.Lines(string(text)) {
			n++
			line = strings.TrimSpace(line)
			if line != "" && line[0] != '#' && !yield(n, line) {
				return
			}
		}
	}
}

// Word extracts a value that should be a single word from text that was pasted or mailed. It removes
// what people and mail programs add: line breaks, spaces, invisible characters, quotes and comment
// lines.
func Word(text []byte) string {
	var word strings.Builder
	for _, line := range Lines(text) {
		word.WriteString(strings.Map(inWord, line))
	}
	return word.String()
}

func inWord(r rune) rune {
	if unicode.IsSpace(r) || unicode.In(r, unicode.Cf, unicode.Quotation_Mark) || strings.ContainsRune("`<>=", r) {
		// Drop the character. "=" is included because quoted-printable mail uses it to wrap lines.
		return -1
	}
	return r
}
