package recipients

import (
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"

	"filippo.io/age"
	"filippo.io/age/agessh"
	"filippo.io/age/tag"
	"golang.org/x/crypto/ssh"

	"rolekey/internal/input/pubkeys"
	"rolekey/internal/input/usertext"
)

const agePrefix = "age1"

// maxAgeKeyLength is the maximum length of an age public key that is displayed in full as its own fingerprint.
// Longer keys, such as post-quantum ones, are displayed as a SHA-256 hash.
const maxAgeKeyLength = 100

func parseAge(word string) (Recipient, error) {
	if strings.ToUpper(word) == word { // accept an all-upper-case key, as found in QR codes
		word = strings.ToLower(word)
	}

	if strings.Count(word, agePrefix) > 1 {
		return Recipient{}, errSeveral
	}
	if _, err := ageRecipient(word); err != nil {
		return Recipient{}, fmt.Errorf("%.24q: %w", word, err)
	}

	r := Recipient{Kind: Age, Fingerprint: word, Text: word}
	if len(word) > maxAgeKeyLength {
		sum := sha256.Sum256([]byte(word))
		r.Fingerprint = "SHA256:" + base64.RawStdEncoding.EncodeToString(sum[:])
	}
	return r, nil
}

// IsPostQuantum reports whether this is an age key that is safe against quantum computers.
func (r Recipient) IsPostQuantum() bool {
	return strings.HasPrefix(r.Text, agePrefix+"pq1") || strings.HasPrefix(r.Text, agePrefix+"tagpq1")
}

// parseAgeKey converts r, which must be an age or SSH key, into the age library's recipient type.
func (r Recipient) parseAgeKey() (age.Recipient, error) {
	if r.Kind == SSH {
		return agessh.ParseRecipient(r.Text)
	}
	return ageRecipient(r.Text)
}

// ageRecipient parses an age key.
func ageRecipient(word string) (age.Recipient, error) {
	// In a key of the form age1NAME1DATA, NAME identifies a plugin. Plain X25519 keys have no such
	// name.
	name := word[len(agePrefix):max(len(agePrefix), strings.LastIndexByte(word, '1'))]
	switch name {
	case "":
		return orError(age.ParseX25519Recipient(word))
	case "pq":
		return orError(age.ParseHybridRecipient(word))
	case "tag", "tagpq":
		return orError(tag.ParseRecipient(word))
	default:
		return nil, fmt.Errorf("it needs the plugin %.40q, which the nodes do not have: give another key, such as one of age-keygen", "age-plugin-"+name)
	}
}

// orError converts a parser's concrete result into an age.Recipient. If err is not nil, it returns a
// nil interface rather than one that wraps a nil pointer.
func orError[R age.Recipient](r R, err error) (age.Recipient, error) {
	if err != nil {
		return nil, err
	}
	return r, nil
}

// parseSSH reads a line of a .pub file or of authorized_keys.
func parseSSH(text string) (Recipient, error) {
	if strings.Contains(text, "BEGIN SSH2 PUBLIC KEY") {
		return Recipient{}, errors.New("this ssh key is in the format of RFC 4716: convert it with ssh-keygen -i -f FILE")
	}

	var lines []string
	for _, line := range usertext.Lines([]byte(text)) {
		lines = append(lines, strings.Trim(line, `"'`))
	}
	if len(lines) == 0 {
		return Recipient{}, errors.New("it is empty")
	}

	key, comment, _, err := pubkeys.ParseAuthorizedKey(lines[0])
	if err != nil {
		return Recipient{}, errNoKey
	}
	if len(lines) > 1 {
		return Recipient{}, errSeveral
	}
	return makeSSHRecipient(key, comment)
}

func makeSSHRecipient(key ssh.PublicKey, comment string) (Recipient, error) {
	if err := canDecrypt(key); err != nil {
		return Recipient{}, err
	}
	line := strings.TrimSpace(string(ssh.MarshalAuthorizedKey(key)))
	if _, err := agessh.ParseRecipient(line); err != nil {
		return Recipient{}, err
	}
	return Recipient{Kind: SSH, Fingerprint: ssh.FingerprintSHA256(key), Text: line, Comment: comment}, nil
}

// canDecrypt refuses the kinds of ssh keys that age cannot encrypt to.
func canDecrypt(key ssh.PublicKey) error {
	const hint = "give an ssh-ed25519 or ssh-rsa key, or make an age key with age-keygen"
	kind := key.Type()
	switch {
	case kind == ssh.KeyAlgoED25519, kind == ssh.KeyAlgoRSA:
		return nil
	case strings.HasPrefix(kind, "sk-"):
		return fmt.Errorf("%s keys lie in a security key that can sign but not decrypt: %s", kind, hint)
	case strings.Contains(kind, "-cert-"):
		return fmt.Errorf("this is a certificate (%s): give the public key itself", kind)
	default:
		return fmt.Errorf("nothing can be encrypted to %s keys: %s", kind, hint)
	}
}
