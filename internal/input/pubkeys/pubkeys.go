// Package pubkeys parses public SSH keys, above all those that people give to Rolekey, and decides
// whether an argument is a key or the name of a file.
//
// An input is either accepted in full, or rejected with an error that gives the cause. The package does
// not judge whether a key is strong enough or fits a purpose; its callers do. Errors never quote text
// that could be a secret. All functions may be called concurrently.
package pubkeys

import (
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"unicode"

	"golang.org/x/crypto/ssh"

	"rolekey/internal/input/usertext"
)

// Key is a public SSH key that was parsed from user input. It is never a certificate.
type Key struct {
	Public  ssh.PublicKey
	Comment string   // the key's comment, unvalidated
	Options []string // authorized_keys options that precede the key
	Line    int      // 1-based number of the line on which the key begins
}

// String returns the key as in a .pub file, without options and comment.
func (k Key) String() string {
	return k.Public.Type() + " " + base64.StdEncoding.EncodeToString(k.Public.Marshal())
}

// LineError is an error in a particular line of the input.
type LineError struct {
	Line int // 1-based line number
	Err  error
}

func (e *LineError) Error() string { return fmt.Sprintf("line %d: %v", e.Line, e.Err) }

func (e *LineError) Unwrap() error { return e.Err }

// Parse returns all keys in text, or an error if there are none. It accepts .pub files, authorized_keys
// files and the RFC 4716 format that PuTTY saves, in any encoding that [usertext.Decode] supports.
func Parse(text []byte) ([]Key, error) {
	decoded, err := usertext.Decode(text)
	if IsPrivate(text) || IsPrivate(decoded) {
		return nil, ErrPrivate
	}
	if err != nil {
		return nil, err
	}

	var keys []Key
	for lines := splitLines(decoded); len(lines) > 0; {
		key, used, err := parseNext(lines)
		if err != nil {
			return nil, &LineError{Line: lines[0].number, Err: err}
		}

		key.Line = lines[0].number
		keys = append(keys, key)
		lines = lines[used:]
	}

	if len(keys) == 0 {
		return nil, ErrEmpty
	}
	return keys, nil
}

// ParseOne is [Parse] for a text that must hold exactly one key.
func ParseOne(text []byte) (Key, error) {
	keys, err := Parse(text)
	if err != nil {
		return Key{}, err
	}
	if len(keys) > 1 {
		return Key{}, fmt.Errorf("the text holds %w: give one", ErrSeveral)
	}
	return keys[0], nil
}

// line is a line that is neither empty nor a comment.
type line struct {
	number int
	text   string
}

func splitLines(text []byte) (lines []line) {
	for n, s := range usertext.Lines([]byte(strings.Map(normalizeRune, string(text)))) {
		lines = append(lines, line{n, s})
	}
	return lines
}

// normalizeRune is a strings.Map function that cleans up text copied from web pages and email. It turns
// Unicode spaces into plain spaces, and drops invisible formatting characters.
func normalizeRune(r rune) rune {
	switch {
	case r <= unicode.MaxASCII:
		return r
	case unicode.Is(unicode.Zs, r):
		return ' '
	case unicode.Is(unicode.Cf, r):
		return -1
	}
	return r
}

// parseNext parses the key that begins at lines[0], and also returns the number of lines that it
// occupies.
func parseNext(lines []line) (key Key, used int, err error) {
	if lines[0].text == rfc4716Begin {
		return parseRFC4716(lines)
	}
	key, err = parseLine(lines[0].text)
	if errors.Is(err, ErrNoKey) && isFolded(lines) {
		err = ErrFolded
	}
	return key, 1, err
}

// parseLine parses a line of the form "[options] type base64 [comment]". It also accepts the bare
// base64 that Rolekey's --json output uses for keys.
func parseLine(text string) (Key, error) {
	text = trimQuotes(text)
	if blob, err := base64.StdEncoding.DecodeString(text); err == nil && readType(blob) != "" {
		public, err := parseBlob(blob)
		return Key{Public: public}, err
	}

	line := text
	if strings.Contains(line, "rsa-sha2-") { // spares other lines the slow regular expression
		line = rsaAlgorithm().ReplaceAllString(line, "${1}ssh-rsa$2")
	}
	public, comment, options, err := ParseAuthorizedKey(line)
	if err != nil {
		return Key{}, explainLine(text)
	}

	if ContainsKey(comment) || ContainsKey(strings.Join(options, ",")) {
		return Key{}, errSeveralInLine
	}
	if err := checkType(public.Type()); err != nil {
		return Key{}, err
	}
	return Key{Public: public, Comment: comment, Options: options}, nil
}

// trimQuotes removes the quotes around a line that was copied from a command or from JSON.
func trimQuotes(text string) string {
	isQuote := func(r rune) bool { return r == '`' || unicode.Is(unicode.Quotation_Mark, r) }
	if strings.IndexFunc(text, isQuote) != 0 {
		return text
	}
	return strings.TrimSpace(strings.TrimFunc(strings.TrimSuffix(text, ","), isQuote))
}

// parseBlob reads a key in the wire format of SSH.
func parseBlob(blob []byte) (ssh.PublicKey, error) {
	if err := checkType(readType(blob)); err != nil {
		return nil, err
	}
	public, err := ParseWireKey(blob)
	if err != nil {
		return nil, errDamaged
	}
	return public, nil
}
