package services

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"unicode"
	"unicode/utf8"

	"rolekey/internal/bounded"
	"rolekey/internal/grants"
	"rolekey/internal/input/usertext"
	"rolekey/tools/cli/core"
	"rolekey/tools/console"
)

// maxValueInput is the size of the largest input that can still fit into grants.MaxValue bytes after
// conversion. The worst case is UTF-16 text of only CRLF line endings, where four bytes become one,
// plus a two-byte byte order mark.
const maxValueInput = 4*grants.MaxValue + 2

// readValue reads the content of a secret or file from the path in args[1], or from standard input. If
// exact (--exact) is true, the encoding and the line endings are left unchanged. Errors never quote
// the content.
func readValue(a *core.App, k valueKind, args []string, exact bool) ([]byte, error) {
	path := "-"
	if len(args) > 1 {
		path = args[1]
	}

	in := a.In
	if f, ok := in.(*console.Keyboard); ok && path == "-" && k.word == secretValue.word {
		return promptSecret(a, f, args[0])
	}

	value, err := usertext.ReadBytes(path, in, maxValueInput)
	if _, large := errors.AsType[*bounded.TooLargeError](err); large {
		return nil, k.refuseSize()
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", k.word, err)
	}

	if err := a.Client.CheckSendable(value); err != nil {
		clear(value)
		return nil, err
	}

	switch {
	case exact:
	case k.word == fileValue.word:
		value, err = decodeFile(value)
	default:
		value, err = trimSecret(a, value)
	}
	if err != nil {
		return nil, err
	}

	return value, k.checkSize(value)
}

func (k valueKind) checkSize(value []byte) error {
	switch {
	case len(value) == 0:
		return console.UsageErrorf("The %s is empty; nothing was changed.", k.word)
	case len(value) > grants.MaxValue:
		return k.refuseSize()
	}
	return nil
}

func (k valueKind) refuseSize() error {
	return console.UsageErrorf("The %s has more than %d bytes; nothing was changed.", k.word, grants.MaxValue)
}

// decodeFile converts text to UTF-8 with Unix line endings.
func decodeFile(value []byte) ([]byte, error) {
	text, err := usertext.Decode(value)
	if err != nil {
		return nil, console.UsageErrorf("The file cannot be read as a text: %v; or keep its bytes with --exact", err)
	}
	return text, nil
}

// trimSecret removes one trailing line break from a secret that is a single line of text. Other secrets
// are left unchanged. In a multi-line secret, the final line break is part of the file format, and in a
// binary key it is part of the data.
func trimSecret(a *core.App, value []byte) ([]byte, error) {
	if usertext.HasByteOrderMark(value) {
		return nil, console.UsageErrorf("The secret begins with a byte order mark, " +
			"which services do not expect: save it as UTF-8 without one, or keep its bytes with --exact")
	}

	line := bytes.TrimRight(value, "\r\n")
	if len(line) == len(value) || bytes.ContainsFunc(line, isControl) {
		return value, nil
	}
	if !utf8.Valid(line) { // may be a short binary key, or a password in another encoding
		a.PrintWarning("The secret is not UTF-8 text, so the line break at its end stays a part of it.")
		return value, nil
	}
	return bytes.TrimSuffix(bytes.TrimSuffix(value, []byte("\n")), []byte("\r")), nil
}

// isControl reports whether r is a control character other than tab, and so would not occur within a
// line of text.
func isControl(r rune) bool { return r != '\t' && unicode.IsControl(r) }

// maxTyped is the length at which a terminal truncates an input line; see termios(3).
const maxTyped = 4095

func promptSecret(a *core.App, in *console.Keyboard, name string) ([]byte, error) {
	value, err := a.ReadHidden(in, "Secret "+name+": ")
	switch {
	case err != nil:
		return nil, err
	case len(value) >= maxTyped:
		clear(value)
		return nil, console.UsageErrorf("The terminal cuts such long lines. Use: gnt-cluster secret set %s <FILE", name)
	}
	return value, cmp.Or(a.Client.CheckSendable(value), secretValue.checkSize(value))
}
