// Package usertext parses user input: times, durations, and text files in the encodings that editors,
// Windows, spreadsheets and mail programs produce. It either accepts an input completely or rejects it,
// and never uses just a part. Its functions may be used concurrently.
package usertext

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"strings"
	"unicode"
	"unicode/utf16"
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

// ReadPEM is like Read, but also trims the white space around each line. It is meant for files that
// contain PEM blocks.
func ReadPEM(path string, stdin io.Reader, limit int64) ([]byte, error) {
	text, err := Read(path, stdin, limit)
	return Trim(text), err
}

// Trim removes the blanks around each line, because copied keys are often indented.
func Trim(text []byte) []byte {
	out := make([]byte, 0, len(text)+1)
	for line := range bytes.Lines(text) {
		out = append(append(out, bytes.TrimSpace(line)...), '\n')
	}
	return out
}

// Decode removes a byte order mark, converts line ends to "\n", and converts UTF-16 with
// a byte order mark to UTF-8. It does not change other bytes.
func Decode(b []byte) ([]byte, error) {
	var err error
	switch {
	case bytes.HasPrefix(b, []byte{0xff, 0xfe}):
		b, err = fromUTF16(b[2:], binary.LittleEndian)
	case bytes.HasPrefix(b, []byte{0xfe, 0xff}):
		b, err = fromUTF16(b[2:], binary.BigEndian)
	}
	if err != nil {
		return nil, err
	}

	if bytes.IndexByte(b, 0) >= 0 {
		return nil, errors.New("it contains zero bytes, so it is not UTF-8 text: if it is the right file, save it as UTF-8")
	}

	b = bytes.TrimPrefix(b, []byte("\ufeff"))
	b = bytes.ReplaceAll(b, []byte("\r\n"), []byte("\n"))
	return bytes.ReplaceAll(b, []byte("\r"), []byte("\n")), nil
}

func fromUTF16(b []byte, order binary.ByteOrder) ([]byte, error) {
	units := make([]uint16, len(b)/2)
	for i := range units {
		units[i] = order.Uint16(b[2*i:])
	}
	runes := utf16.Decode(units)
	if len(b)%2 != 0 || !slices.Equal(utf16.Encode(runes), units) {
		return nil, errors.New("it begins as UTF-16, but is incomplete or damaged: save it as UTF-8")
	}
	return []byte(string(runes)), nil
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
