package recipients

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ProtonMail/go-crypto/openpgp/packet"

	"rolekey/internal/input/pubkeys"
	"rolekey/internal/input/usertext"
)

// MaxKeys is the maximum number of keys in one input text. It also limits how many recipient keys a
// user can specify for a backup or for the recovery key.
const MaxKeys = 16

var (
	errNoKeys        = errors.New("it contains no key")
	errTooMany       = fmt.Errorf("it holds more than %d keys", MaxKeys)
	errSeveralInLine = errors.New("one line holds several keys: put each key on a line of its own")
)

var (
	// pgpBlock matches an armored OpenPGP block, even if the line break before or after it is missing.
	pgpBlock = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?s)-----BEGIN PGP .*?(-----END PGP [A-Z ]+-----|\z)`)
	})
	// keyStart matches the beginning of an age public key, or of an OpenPGP key in the single-line
	// "openpgp:" form.
	keyStart = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?i:age1[a-z0-9]{16})|` + pgpPrefix) })
	// otherStart matches the beginning of an SSH key, or the BEGIN or END line of an armored block.
	otherStart = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(ssh-|ecdsa-|sk-)\S+\s+AAAA|^AAAA|---- ?(BEGIN|END) `)
	})
)

// Accept is [AcceptAll] for a text that must hold exactly one key.
func Accept(text string, now time.Time) (Recipient, error) {
	list, err := AcceptAll([]byte(text), now)
	if err != nil {
		return Recipient{}, err
	}
	if len(list) > 1 {
		return Recipient{}, errSeveral
	}
	return list[0], nil
}

// AcceptAll parses and validates user-supplied public keys, and returns the keys in their stored form,
// without duplicates. The keys may be of mixed kinds, and in any of their usual file formats.
//
// The whole input is rejected if any key has expired or fails a trial encryption. For an OpenPGP key,
// the trial covers every subkey that will be used.
func AcceptAll(text []byte, now time.Time) ([]Recipient, error) {
	if len(text) > MaxText {
		return nil, fmt.Errorf("it is larger than %d bytes", MaxText)
	}

	return guard(func() ([]Recipient, error) {
		var found keyList
		if err := found.read(text); err != nil {
			return nil, err
		}
		if len(found) == 0 {
			return nil, errNoKeys
		}

		for i, r := range found {
			var err error
			if found[i], err = r.accept(now); err != nil {
				return nil, err
			}
		}
		return found, nil
	})
}

func (r Recipient) accept(now time.Time) (Recipient, error) {
	if err := r.Usable(now); err != nil {
		return Recipient{}, err
	}
	if r.Kind == OpenPGP {
		return acceptSubkeys(r, now)
	}
	return r, r.try()
}

// keyList collects the distinct keys found in an input.
type keyList []Recipient

// add appends r to l unless it is a duplicate, and fails if l is full. A non-nil err is returned as is,
// so that a parser's results can be passed in directly.
func (l *keyList) add(r Recipient, err error) error {
	switch {
	case err != nil:
		return err
	case slices.ContainsFunc(*l, func(known Recipient) bool { return known.Text == r.Text }):
		return nil
	case len(*l) == MaxKeys:
		return errTooMany
	}
	*l = append(*l, r)
	return nil
}

func (l *keyList) read(data []byte) error {
	if isBinaryPGP(string(data)) {
		return l.readPackets(data)
	}

	decoded, err := usertext.Decode(data)
	if err != nil {
		return err
	}
	if pubkeys.IsPrivate(decoded) {
		return errPrivate
	}

	// Keys copied from web pages may contain non-breaking spaces.
	text := string(usertext.Trim(bytes.ReplaceAll(decoded, []byte("\u00a0"), []byte(" "))))
	blocks := pgpBlock().FindAllString(text, -1)
	for _, block := range blocks {
		if err := l.readBlock(block); err != nil {
			return err
		}
	}

	// Replace the OpenPGP blocks with empty lines, so that errors in the remaining text have the right
	// line numbers.
	rest := pgpBlock().ReplaceAllStringFunc(text, func(block string) string { return strings.Repeat("\n", strings.Count(block, "\n")) })
	if len(blocks) > 0 && !holdsKey(rest) {
		return nil // ignore surrounding prose, such as an email or the output of gpg --fingerprint
	}
	return l.readLines(rest)
}

func holdsKey(text string) bool {
	for _, line := range usertext.Lines([]byte(text)) {
		if keyStart().MatchString(line) || otherStart().MatchString(line) {
			return true
		}
	}
	return false
}

func (l *keyList) readBlock(block string) error {
	if strings.Count(block, pgpHeader) > 1 {
		return errors.New("an OpenPGP key is not complete: its last line is missing")
	}
	packets, err := decodeArmor(block + "\n")
	if err != nil {
		return err
	}
	return l.readPackets(packets)
}

// readPackets reads one OpenPGP key after another, as gpg --export writes them.
func (l *keyList) readPackets(packets []byte) error {
	for in := packet.NewReader(bytes.NewReader(packets)); ; {
		e, err := readEntity(in)
		if err != nil {
			return err
		}

		key, err := checkEntity(e)
		if err == nil {
			err = l.add(key.makeRecipient())
		}
		if err != nil {
			return err
		}

		next, err := in.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("an OpenPGP key is damaged or not supported: %w", err)
		}
		in.Unread(next)
	}
}

// readLines adds the keys in text to l, in input order. It parses age keys and single-line OpenPGP keys
// itself, and passes all other lines to the SSH key parser.
func (l *keyList) readLines(text string) error {
	if r, ok := joinFolded(text); ok {
		return l.add(r, nil)
	}

	lines := strings.Split(text, "\n")
	var found []lineKey
	for n, line := range usertext.Lines([]byte(text)) {
		if word := usertext.Word([]byte(line)); isKeyWord(word) {
			found = append(found, lineKey{n, func() (Recipient, error) { return parseLoneWord(line, word) }})
			lines[n-1] = ""
		}
	}

	keys, err := parseSSHLines(lines)
	if err != nil {
		return err
	}
	for _, key := range keys {
		found = append(found, lineKey{key.Line, func() (Recipient, error) { return makeSSHRecipient(key.Public, key.Comment) }})
	}

	slices.SortFunc(found, func(a, b lineKey) int { return a.line - b.line })
	for _, key := range found {
		if err := l.add(key.parse()); err != nil {
			return &pubkeys.LineError{Line: key.line, Err: err}
		}
	}
	return nil
}

// lineKey pairs the number of the line on which a key begins with a function that parses the key.
type lineKey struct {
	line  int
	parse func() (Recipient, error)
}

// joinFolded tries to parse text as a single age or "openpgp:" key that may have been wrapped across
// lines, as mail programs do. It reports whether that succeeded.
func joinFolded(text string) (Recipient, bool) {
	word := usertext.Word([]byte(text))
	if !isKeyWord(word) || len(keyStart().FindAllString(word, 2)) > 1 || otherStart().MatchString(text) {
		return Recipient{}, false
	}
	r, err := parseWord(word)
	return r, err == nil
}

// parseLoneWord parses an input line as an age or "openpgp:" key. The parameters line and word are
// the original line and its normalized content. It returns an error if the line contains a second
// key.
func parseLoneWord(line, word string) (Recipient, error) {
	if len(keyStart().FindAllString(word, 2)) > 1 || otherStart().MatchString(line) {
		return Recipient{}, errSeveralInLine
	}
	return parseWord(word)
}

// parseSSHLines returns the SSH keys in lines. Finding no keys is not an error.
func parseSSHLines(lines []string) ([]pubkeys.Key, error) {
	keys, err := pubkeys.Parse([]byte(strings.Join(lines, "\n")))
	if errors.Is(err, pubkeys.ErrEmpty) {
		return nil, nil
	}
	if at := (*pubkeys.LineError)(nil); errors.As(err, &at) && errors.Is(err, pubkeys.ErrNoKey) && !otherStart().MatchString(lines[at.Line-1]) {
		at.Err = errNoKey // use the message that lists all accepted kinds of keys, not just SSH
	}
	return keys, err
}
