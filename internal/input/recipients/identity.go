package recipients

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"

	"filippo.io/age"
	"filippo.io/age/agessh"
	"golang.org/x/crypto/ssh"

	"rolekey/internal/input/pemfile"
	"rolekey/internal/input/pubkeys"
	"rolekey/internal/input/usertext"
)

// MaxIdentity limits the size of a file with private keys, in bytes.
const MaxIdentity = 64 << 10

var (
	errPGPIdentity = errors.New("this is an OpenPGP key, which gpg must use: import it with gpg --import and leave out --identity, or give what gpg -d prints")
	errSSHType     = errors.New("ssh keys of this type cannot decrypt: give an ssh-ed25519 or ssh-rsa key, or an age identity")
)

// otherIdentities lists the formats that cannot be used as an identity file. mark identifies the
// format, and cause tells the user what to do instead.
var otherIdentities = []struct{ mark, cause string }{
	{"PGP PRIVATE KEY", errPGPIdentity.Error()},
	{"BEGIN PGP MESSAGE", "this is an OpenPGP message: give what gpg -d makes of it"},
	{"BEGIN PGP PUBLIC KEY", "this is a public OpenPGP key: leave out --identity, and gpg decrypts"},
	{
		"PuTTY-User-Key-File",
		"this is a key in PuTTY's format (.ppk): convert it with puttygen FILE -O private-openssh -o NEW, " +
			"or in PuTTYgen with Conversions, Export OpenSSH key",
	},
	{"BEGIN SSH2 ENCRYPTED PRIVATE KEY", "this is a key in the format of ssh.com: convert it with ssh-keygen -i -f FILE"},
	{"BEGIN ENCRYPTED PRIVATE KEY", "this is an encrypted key in the format PKCS #8: ssh-keygen -p -f FILE rewrites it in OpenSSH's format"},
}

// Identities parses a file of private keys, for use in decrypting age files. The file holds either an
// SSH private key or age identities. The age identities may have been typed in from a printout. Either
// kind of file may be protected by a passphrase.
//
// The callback supplies the passphrase, and is called only when needed. It may be nil if there is no
// way to prompt the user. Errors never quote the file's content.
func Identities(file []byte, passphrase func() ([]byte, error)) ([]age.Identity, error) {
	ids, err := guard(func() ([]age.Identity, error) { return readIdentities(file, passphrase) })
	if err != nil {
		return nil, fmt.Errorf("read identity: %w", err)
	}
	return ids, nil
}

func readIdentities(file []byte, passphrase func() ([]byte, error)) ([]age.Identity, error) {
	if len(file) > MaxIdentity {
		return nil, fmt.Errorf("it is larger than %d bytes", MaxIdentity)
	}
	if !IsAge(file) {
		return parseIdentities(file, passphrase)
	}

	text, err := Open(file, passphraseIdentity(passphrase))
	if errors.Is(err, ErrOtherIdentity) {
		return nil, errors.New("this file is encrypted to a key and not with a passphrase: if it holds an identity, give what age -d makes of it")
	}
	if err != nil {
		return nil, err
	}
	defer clear(text)

	ids, err := parseIdentities(text, func() ([]byte, error) {
		return nil, errors.New("the key in it has a passphrase of its own: give what age -d makes of the file")
	})
	if err != nil {
		return nil, fmt.Errorf("in the decrypted file: %w", err)
	}
	return ids, nil
}

// passphraseIdentity is an age.Identity for files encrypted with "age -p". The function prompts for the
// passphrase, and is called only if the file really is passphrase-encrypted.
type passphraseIdentity func() ([]byte, error)

// Unwrap implements age.Identity.
func (passphrase passphraseIdentity) Unwrap(stanzas []*age.Stanza) ([]byte, error) {
	if len(stanzas) != 1 || stanzas[0].Type != "scrypt" {
		return nil, age.ErrIncorrectIdentity
	}

	secret, err := askPassphrase(passphrase)
	if err != nil {
		return nil, err
	}
	defer clear(secret)

	id, err := age.NewScryptIdentity(string(secret))
	if err != nil {
		return nil, err
	}
	key, err := id.Unwrap(stanzas)
	if errors.Is(err, age.ErrIncorrectIdentity) {
		return nil, errors.New("the passphrase of the identity file is wrong")
	}
	return key, err
}

func askPassphrase(passphrase func() ([]byte, error)) ([]byte, error) {
	if passphrase == nil {
		return nil, errors.New("the key has a passphrase: decrypt the file with age -d, and give the decrypted file instead")
	}
	return passphrase()
}

// parseIdentities parses the age identities or the SSH private key in file, which must not itself be
// age-encrypted.
func parseIdentities(file []byte, passphrase func() ([]byte, error)) ([]age.Identity, error) {
	if isBinaryPGP(string(file)) {
		return nil, errPGPIdentity
	}

	decoded, err := usertext.Decode(file)
	if err != nil {
		return nil, err
	}
	text := usertext.Trim(decoded)
	defer clear(text)

	for _, other := range otherIdentities {
		if before, _, found := bytes.Cut(text, []byte(other.mark)); found {
			return nil, fmt.Errorf("line %d: %s", bytes.Count(before, []byte("\n"))+1, other.cause)
		}
	}

	if bytes.Contains(text, []byte("PRIVATE KEY-----")) {
		return parseSSHIdentities(text, passphrase)
	}
	return parseAgeIdentities(text)
}

// parseSSHIdentities parses text, which must contain exactly one SSH private key.
func parseSSHIdentities(text []byte, passphrase func() ([]byte, error)) ([]age.Identity, error) {
	if bytes.Count(text, []byte("-----BEGIN ")) > 1 || bytes.Contains(text, []byte(secretPrefix)) {
		return nil, errors.New("the file holds several keys: give each in a file of its own")
	}
	blocks, err := pemfile.Parse("", text)
	if err != nil {
		return nil, fmt.Errorf("the ssh private key is cut off or damaged: %w", err)
	}
	defer blocks.Clear()
	if len(blocks) == 0 {
		return nil, errors.New("the ssh private key is cut off or damaged")
	}
	public, _ := pubkeys.InspectPrivateKey(text)
	if blocks[0].Type == "DSA PRIVATE KEY" || (public != nil && canDecrypt(public) != nil) {
		return nil, errSSHType
	}

	id, err := agessh.ParseIdentity(text)
	if locked := (*ssh.PassphraseMissingError)(nil); errors.As(err, &locked) {
		id, err = unlockSSHKey(text, passphrase)
	}
	switch {
	case err == nil:
		return []age.Identity{id}, nil
	case strings.Contains(err.Error(), "unsupported SSH identity"), strings.Contains(err.Error(), "unhandled key type"):
		// Replace the libraries' messages about an unsupported key type. The "unsupported SSH identity"
		// message mentions a Go type, which would not help the user.
		return nil, errSSHType
	}
	return nil, err
}

func unlockSSHKey(text []byte, passphrase func() ([]byte, error)) (age.Identity, error) {
	secret, err := askPassphrase(passphrase)
	if err != nil {
		return nil, err
	}
	defer clear(secret)

	key, err := ssh.ParseRawPrivateKeyWithPassphrase(text, secret)
	switch {
	case err != nil && !errors.Is(err, x509.IncorrectPasswordError) && strings.Contains(err.Error(), "unknown cipher"):
		return nil, errors.New("the ssh key is protected with a cipher that is not supported: ssh-keygen -p -Z aes256-ctr -f FILE changes that")
	case err != nil:
		return nil, errors.New("the passphrase of the ssh key is wrong")
	}

	block, err := ssh.MarshalPrivateKey(key, "")
	if err != nil {
		return nil, errSSHType
	}
	return agessh.ParseIdentity(pem.EncodeToMemory(block))
}
