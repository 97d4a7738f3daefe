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

// MaxKeys is the number of keys that one text, and one file that names its recipients, can have.
const MaxKeys = 16

var (
	errNoKeys        = errors.New("it contains no key")
	errTooMany       = fmt.Errorf("it holds more than %d keys", MaxKeys)
	errSeveralInLine = errors.New("one line holds several keys: put each key on a line of its own")
)

var (
	// pgpBlock matches an armored block, also if a line break before or after it is missing.
	pgpBlock = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?s)-----BEGIN PGP .*?(-----END PGP [A-Z ]+-----|\z)`)
	})
	// keyStart matches the beginning of an age key, or of an OpenPGP key in one line.
	keyStart = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?i:age1[a-z0-9]{16})|` + pgpPrefix) })
	// otherStart matches the beginning of an ssh key, or of any block.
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

// AcceptAll reads the keys that somebody gives, of any kinds and in the forms in which people save
// them, and returns each once, as it is stored. It uses all keys or none. It refuses a key that
// has expired, and encrypts on trial to every part of a key that will be used.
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

// keyList collects the different keys in a text.
type keyList []Recipient

// add takes the result of a parser.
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

	text := string(usertext.Trim(bytes.ReplaceAll(decoded, []byte("\u00a0"), []byte(" ")))) // from web pages
	blocks := pgpBlock().FindAllString(text, -1)
	for _, block := range blocks {
		if err := l.readBlock(block); err != nil {
			return err
		}
	}

	// Empty lines take the place of the blocks, so that errors have the right numbers.
	rest := pgpBlock().ReplaceAllStringFunc(text, func(block string) string { return strings.Repeat("\n", strings.Count(block, "\n")) })
	if len(blocks) > 0 && !holdsKey(rest) {
		return nil // a mail around the key, or what gpg --fingerprint prints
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

// readLines reads keys that are one word, and leaves the other lines to the reader of ssh keys.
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

// lineKey is a key that begins in a line.
type lineKey struct {
	line  int
	parse func() (Recipient, error)
}

// joinFolded reads a text that is one word which a mail program has folded.
func joinFolded(text string) (Recipient, bool) {
	word := usertext.Word([]byte(text))
	if !isKeyWord(word) || len(keyStart().FindAllString(word, 2)) > 1 || otherStart().MatchString(text) {
		return Recipient{}, false
	}
	r, err := parseWord(word)
	return r, err == nil
}

// parseLoneWord reads the word that a line consists of, unless the line has a second key.
func parseLoneWord(line, word string) (Recipient, error) {
	if len(keyStart().FindAllString(word, 2)) > 1 || otherStart().MatchString(line) {
		return Recipient{}, errSeveralInLine
	}
	return parseWord(word)
}

// parseSSHLines returns the ssh keys in the lines, which may be none.
func parseSSHLines(lines []string) ([]pubkeys.Key, error) {
	keys, err := pubkeys.Parse([]byte(strings.Join(lines, "\n")))
	if errors.Is(err, pubkeys.ErrEmpty) {
		return nil, nil
	}
	if at := (*pubkeys.LineError)(nil); errors.As(err, &at) && errors.Is(err, pubkeys.ErrNoKey) && !otherStart().MatchString(lines[at.Line-1]) {
		at.Err = errNoKey // it need not be an ssh key
	}
	return keys, err
}
