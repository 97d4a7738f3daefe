package pubkeys

import (
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"

	"golang.org/x/crypto/ssh"
)

// Errors that say why an input was rejected. Test for them with [errors.Is].
var (
	ErrEmpty       = errors.New("it contains no SSH key")
	ErrNoKey       = errors.New("this is no public SSH key")
	ErrPrivate     = errors.New("this is a private key, which must stay with its owner")
	ErrSeveral     = errors.New("several keys")
	ErrFolded      = errors.New("the key is folded: line breaks or blanks interrupt it. Join its parts to one line, or ask for the .pub file itself")
	ErrCertificate = errors.New("this is a certificate; give the plain public key")
	ErrUnsupported = errors.New("unsupported type")
)

var (
	errSeveralInLine = fmt.Errorf("one line holds %w: put each key on a line of its own", ErrSeveral)
	errDamaged       = fmt.Errorf("%w: it is cut off or damaged", ErrNoKey)
)

var (
	// otherKey matches the beginning of a key that is not in OpenSSH's format.
	otherKey = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?i:age1[a-z0-9]{50})|openpgp:[A-Za-z0-9+/]{20}|---- ?BEGIN `)
	})
	// rsaAlgorithm matches the names that sshd also accepts for the type ssh-rsa.
	rsaAlgorithm = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(^|[ \t])rsa-sha2-(?:256|512)([ \t]+AAAA)`) })
	typeName     = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[a-z][a-z0-9]*-[a-zA-Z0-9@.-]+$`) })
)

var supportedTypes = []string{
	ssh.KeyAlgoED25519, ssh.KeyAlgoRSA, ssh.KeyAlgoECDSA256, ssh.KeyAlgoECDSA384, ssh.KeyAlgoECDSA521,
	ssh.KeyAlgoSKED25519, ssh.KeyAlgoSKECDSA256, "ssh-dss",
}

// otherFormats lists the formats that people supply by mistake instead of an SSH key. Each entry has a
// substring that identifies the format, and an explanation for the user.
var otherFormats = []struct{ mark, cause string }{
	{"BEGIN PGP", "it is an OpenPGP key; gpg --export-ssh-key NAME prints its SSH key, if it has one"},
	{"BEGIN PUBLIC KEY", "it is in OpenSSL's format; ssh-keygen -i -m PKCS8 -f FILE converts RSA and ECDSA keys"},
	{"BEGIN RSA PUBLIC KEY", "it is in OpenSSL's format; ssh-keygen -i -m PEM -f FILE converts it"},
	{"CERTIFICATE REQUEST", "it is a request for an X.509 certificate"},
	{"BEGIN CERTIFICATE", "it is an X.509 certificate"},
	{"BEGIN SSH2 PUBLIC KEY", rfc4716Begin + " must be a line of its own"},
	{"SHA256:", "it is only a fingerprint"},
	{"MD5:", "it is only a fingerprint"},
	{"age1", "it is an age key"},
}

// ContainsKey reports whether a public key of any kind begins anywhere in a text.
func ContainsKey(text string) bool { return containsOtherKey(text) || len(findTypes(text)) > 0 }

// containsOtherKey reports whether otherKey matches text. It first looks for the expression's fixed
// parts, which is many times faster on a long text.
func containsOtherKey(text string) bool {
	lower := strings.ToLower(text)
	hasPart := func(part string) bool { return strings.Contains(lower, part) }
	return slices.ContainsFunc([]string{"age1", "openpgp:", "-begin ", "- begin "}, hasPart) && otherKey().MatchString(text)
}

// findTypes returns the types of the first two base64-encoded SSH keys in text. It also finds truncated
// keys, since it reads only their beginning.
func findTypes(text string) (types []string) {
	for word := range strings.FieldsFuncSeq(text, isNotBase64) {
		if name := findType(word); name != "" {
			types = append(types, name)
		}
		if len(types) == 2 {
			break
		}
	}
	return types
}

func isNotBase64(r rune) bool {
	return (r < 'A' || r > 'Z') && (r < 'a' || r > 'z') && (r < '0' || r > '9') && r != '+' && r != '/'
}

// findType returns the type of the first SSH key that begins anywhere in word, a text in base64. It
// returns "" if there is none.
func findType(word string) string {
	for ; len(word) >= 16; word = word[1:] {
		// A key begins with four bytes that hold the length of its type's name, here from 4 to 63.
		if !strings.HasPrefix(word, "AAAA") || word[4] < 'B' || word[4] > 'P' {
			continue
		}

		head, _ := base64.StdEncoding.DecodeString(word[:min(len(word), 96)&^3]) // cannot fail: the length is a multiple of 4
		if name := readType(head); name != "" {
			return name
		}
	}
	return ""
}

// readType returns the key type at the start of blob, a key in SSH wire format. It returns "" if blob
// does not start with a plausible type name.
func readType(blob []byte) string {
	if len(blob) < 4 {
		return ""
	}
	n := binary.BigEndian.Uint32(blob)
	if n > 64 || int(n) > len(blob)-4 || !typeName().Match(blob[4:4+n]) {
		return ""
	}
	return string(blob[4 : 4+n])
}

func checkType(name string) error {
	switch {
	case name == "":
		return errDamaged
	case strings.Contains(name, "-cert-v0"), strings.HasSuffix(name, "-cert"):
		return ErrCertificate
	case !slices.Contains(supportedTypes, name):
		return fmt.Errorf("the key has the %w %s; ssh-keygen -t ed25519 makes a key that is supported", ErrUnsupported, name)
	}
	return nil
}

// explainLine returns an error that tells the user why the line text could not be parsed as an SSH key.
func explainLine(text string) error {
	types := findTypes(text)
	switch {
	case len(types) > 1, len(types) == 1 && containsOtherKey(text):
		return errSeveralInLine
	case len(types) == 1:
		return explainKey(text, types[0])
	}

	for _, f := range otherFormats {
		if strings.Contains(text, f.mark) {
			return fmt.Errorf("%w: %s", ErrNoKey, f.cause)
		}
	}
	return fmt.Errorf("%w; want a line such as: ssh-ed25519 AAAA... alice@laptop", ErrNoKey)
}

// explainKey returns an error that tells the user why an input line was rejected. It is for lines that
// contain at least the start of a key. The parameter name is the type of that key.
func explainKey(text, name string) error {
	if err := checkType(name); err != nil {
		return err
	}
	if slices.ContainsFunc(strings.Fields(text), isWholeKey) {
		return fmt.Errorf("%w: the line must begin with the key's type, %s, and a blank", ErrNoKey, name)
	}
	return errDamaged
}

func isWholeKey(word string) bool {
	blob, err := base64.StdEncoding.DecodeString(word)
	if err != nil {
		return false
	}
	_, err = ParseWireKey(blob)
	return err == nil
}

// maxFolded is the maximum number of characters that isFolded joins when it reassembles a line-wrapped
// key. Even a 16384-bit RSA key has fewer than 2800.
const maxFolded = 4096

// isFolded reports whether the given lines begin with a valid key that has been broken up by line
// breaks or spaces, as happens in email.
func isFolded(lines []line) bool {
	joined := ""
	parts := 0
	for i, l := range lines {
		for word := range strings.FieldsSeq(l.text) {
			if joined == "" && (!strings.HasPrefix(word, "AAAA") || i > 1) {
				continue
			}

			joined += strings.TrimSuffix(word, `\`)
			parts++
			if len(joined) > maxFolded {
				return false
			}
			if isWholeKey(joined) {
				return parts > 1 || (i > 0 && slices.Contains(supportedTypes, lines[0].text))
			}
		}
	}
	return false
}
