package core

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"filippo.io/age"

	"rolekey/cluster"
	"rolekey/internal/input/pubkeys"
	"rolekey/internal/input/recipients"
	"rolekey/internal/input/usertext"
	"rolekey/tools/console"
)

// identity is a file with a person's private keys: age identities, or an SSH key. If the file is
// protected by a passphrase, the user is asked for the passphrase once, when the keys are first needed.
type identity struct {
	a    *App
	file string
	text []byte
	keys []age.Identity // nil while the file still needs its passphrase
}

// ReadIdentity reads a file with age identities or an SSH private key. The caller must call ClearKeys
// on the result when done.
func ReadIdentity(a *App, file string) (*identity, error) {
	return readIdentityFrom(a, file, a.In)
}

var errHasPassphrase = errors.New("it has a passphrase")

func readIdentityFrom(a *App, file string, stdin io.Reader) (*identity, error) {
	text, err := readKeyFile(file, stdin)
	if err != nil {
		return nil, err
	}
	keys, err := recipients.Identities(text, func() ([]byte, error) { return nil, errHasPassphrase })
	if err != nil && !errors.Is(err, errHasPassphrase) {
		clear(text)
		return nil, fmt.Errorf("%s: %w", usertext.NameFile(file), err)
	}
	return &identity{a: a, file: file, text: text, keys: keys}, nil
}

// readKeyFile reads a file with a private key; "-" is standard input.
func readKeyFile(path string, stdin io.Reader) ([]byte, error) {
	if path != "-" && pubkeys.IsPrivate([]byte(path)) {
		return nil, console.UsageErrorf("A private key is given where the name of its file is wanted. " +
			"Other users can see arguments: put the key into a file, or give - and send it to standard input")
	}
	text, err := usertext.ReadBytes(path, stdin, recipients.MaxIdentity)
	if err == nil && len(text) == 0 {
		err = explainEmpty(path)
	}
	return text, err
}

// explainEmpty returns the error for an empty input file, which may be the output of a failed age -d or
// gpg -d.
func explainEmpty(path string) error {
	return fmt.Errorf("%s is empty: if a program was to decrypt it, that has failed", usertext.NameFile(path))
}

// ClearKeys overwrites the private keys in memory.
func (i *identity) ClearKeys() {
	clear(i.text)
	i.keys = nil
}

// Unwrap implements age.Identity.
func (i *identity) Unwrap(stanzas []*age.Stanza) ([]byte, error) {
	if i.keys == nil {
		keys, err := recipients.Identities(i.text, i.askPassphrase)
		if err != nil {
			return nil, err
		}
		i.keys = keys
	}

	for _, key := range i.keys {
		if fileKey, err := key.Unwrap(stanzas); !errors.Is(err, age.ErrIncorrectIdentity) {
			return fileKey, err
		}
	}
	return nil, age.ErrIncorrectIdentity
}

// DecryptFile takes the contents of several ASCII-armored files, and decrypts the first one that is
// encrypted to this identity. If there is none, it returns recipients.ErrOtherIdentity.
func (i *identity) DecryptFile(files []string) (cluster.Secret, error) {
	for _, file := range files {
		if IsPGP(file) {
			continue
		}
		plain, err := recipients.Open([]byte(file), i)
		if !errors.Is(err, recipients.ErrOtherIdentity) {
			return cluster.NewSecret(plain), err
		}
	}
	return cluster.Secret{}, recipients.ErrOtherIdentity
}

// askPassphrase prompts for the file's passphrase on the terminal, even if standard input is a pipe.
func (i *identity) askPassphrase() ([]byte, error) {
	in := i.a.In
	if _, typed := in.(*console.Keyboard); !typed && findTerminal() != "" {
		if tty, err := os.OpenFile("/dev/tty", os.O_RDWR, 0); err == nil {
			defer tty.Close()
			in = console.NewKeyboard(tty, i.a.Done)
		}
	}

	terminal, ok := in.(*console.Keyboard)
	if !ok {
		return nil, fmt.Errorf("%s has a passphrase, and there is no terminal to ask for it: "+
			"use ssh -t, or decrypt with age -d and give the result", usertext.NameFile(i.file))
	}
	return i.a.ReadHidden(terminal, fmt.Sprintf("Passphrase of %s: ", usertext.NameFile(i.file)))
}

// ClearKeys overwrites the private keys in memory.
func (d *decrypter) ClearKeys() {
	for _, id := range d.identities {
		id.ClearKeys()
	}
}

// ClearKeys overwrites the private keys in memory.
func ClearKeys(keys []ed25519.PrivateKey) {
	for _, k := range keys {
		clear(k)
	}
}

// IsPGP reports whether the content of a file is ASCII-armored OpenPGP data.
func IsPGP(file string) bool { return strings.HasPrefix(file, "-----BEGIN PGP") }
