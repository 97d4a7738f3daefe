package core

import (
	"bufio"
	"bytes"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"

	"filippo.io/age"
	"github.com/spf13/cobra"
	"golang.org/x/term"

	"rolekey/internal/input/recipients"
	"rolekey/internal/input/usertext"
	"rolekey/internal/safetext"
	"rolekey/masterd/backup"
	"rolekey/pki"
	"rolekey/tools/console"
)

// KeyFlags holds the file names given with --recovery-key and --identity. The identities are the
// private keys that decrypt the recovery keys.
type KeyFlags struct {
	Keys, Identities []string
}

// AddFlags adds the flags to a command.
func (f *KeyFlags) AddFlags(cmd *cobra.Command) {
	s := cmd.Flags()
	s.StringArrayVar(&f.Keys, "recovery-key", nil,
		"file with a recovery key, as gnt-cluster init wrote it or decrypted with age -d or gpg -d; "+
			"- for standard input (repeatable)")
	s.StringArrayVar(&f.Identities, "identity", nil,
		"file with the age identity or SSH private key that decrypts encrypted files; "+
			"- for standard input (repeatable; default: gpg decrypts)")
}

// UsesStdin reports whether one of the files is "-", meaning standard input.
func (f *KeyFlags) UsesStdin() bool {
	return slices.Contains(f.Keys, "-") || slices.Contains(f.Identities, "-")
}

// decrypter decrypts backups and recovery keys. It tries the private keys from --identity first, and
// then gpg. It also accepts files that are already decrypted.
type decrypter struct {
	a          *App
	stdin      io.Reader
	identities []*identity
	gpg        func(message []byte) ([]byte, error)
}

// NewDecrypter returns a decrypter with the private keys from the files in f.Identities. The
// parameter other lists the command's other input files, so that NewDecrypter can check that at
// most one file is standard input. The caller must call ClearKeys when done.
func NewDecrypter(ctx context.Context, a *App, f KeyFlags, stdin io.Reader, other ...string) (*decrypter, error) {
	if piped := slices.DeleteFunc(slices.Concat(f.Keys, f.Identities, other), func(s string) bool { return s != "-" }); len(piped) > 1 {
		return nil, console.UsageErrorf("Standard input can contain only one file")
	}

	d := &decrypter{a: a, stdin: stdin, gpg: func(message []byte) ([]byte, error) {
		plain, err := DecryptWithGPG(ctx, message)
		if err != nil {
			return nil, gpgError{err}
		}
		return plain, nil
	}}

	for _, file := range f.Identities {
		id, err := readIdentityFrom(a, file, stdin)
		if err != nil {
			d.ClearKeys()
			return nil, err
		}
		d.identities = append(d.identities, id)
	}
	return d, nil
}

// gpgError wraps the error from a failed attempt to decrypt with gpg.
type gpgError struct{ error }

// listKeys returns the age identities to try on an encrypted file, in order: those from --identity, and
// then one that uses gpg.
func (d *decrypter) listKeys() (keys []age.Identity) {
	for _, id := range d.identities {
		keys = append(keys, id)
	}
	return append(keys, recipients.SealedKey(d.gpg))
}

// explainFailure turns an error from decrypting the file at path into one that tells the user what to
// do.
func (d *decrypter) explainFailure(path string, err error) error {
	name := usertext.NameFile(path)
	gpg := gpgError{}
	otherKey := errors.Is(err, recipients.ErrOtherIdentity) || errors.Is(err, age.ErrIncorrectIdentity)

	switch {
	case errors.As(err, &gpg):
		return console.UsageErrorf("%s is not opened by an --identity, nor by gpg on this machine:\n%v\n"+
			"If your OpenPGP key is elsewhere, run gpg -d there on the output of: gnt-cluster backup --sealed-key %s\n"+
			"Give the result with --identity", name, gpg, safetext.QuoteWordAlways(path))
	case otherKey && len(d.identities) == 0:
		return console.UsageErrorf("%s is encrypted. Give --identity: "+
			"the file with the age identity or SSH private key that decrypts it. "+
			"Or give what age -d makes of it on your workstation", name)
	case otherKey:
		return fmt.Errorf("%s: %w", name, recipients.ErrOtherIdentity)
	}
	return fmt.Errorf("%s: %w", name, err)
}

// OpenInput opens a file; "-" is standard input.
func OpenInput(path string, stdin io.Reader) (io.ReadCloser, error) {
	if path == "-" {
		return io.NopCloser(stdin), nil
	}
	return os.Open(path)
}

// OpenBackup reads a whole backup, and checks it.
func (d *decrypter) OpenBackup(path string) (*backup.Backup, error) {
	file, err := OpenInput(path, d.stdin)
	if err != nil {
		return nil, err
	}
	defer file.Close()

	plain, err := d.decryptBackup(path, bufio.NewReader(file))
	if err != nil {
		return nil, err
	}

	b, err := backup.Read(plain)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", usertext.NameFile(path), err)
	}
	return b, nil
}

func (d *decrypter) decryptBackup(path string, in *bufio.Reader) (io.Reader, error) {
	if _, err := in.Peek(1); errors.Is(err, io.EOF) {
		return nil, explainEmpty(path)
	} else if err != nil {
		return nil, err
	}

	if backup.IsPlain(in) {
		if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() && path != "-" {
			d.a.PrintWarning("%s is not encrypted, and holds the keys of the cluster: delete it when you are done.", path)
		}
		return in, nil
	}

	plain, err := pki.DecryptWith(in, d.listKeys())
	switch {
	case err == nil:
		return plain, nil
	case strings.Contains(err.Error(), "parsing age header"):
		return nil, console.UsageErrorf("%s is no backup that gnt-cluster backup wrote, and not what age -d makes of one", usertext.NameFile(path))
	}
	return nil, d.explainFailure(path, err)
}

// ReadRecoveryKeys reads and decrypts the recovery keys in the files f.Keys. The caller must wipe them
// with ClearKeys.
func ReadRecoveryKeys(ctx context.Context, a *App, f KeyFlags, stdin io.Reader) ([]ed25519.PrivateKey, error) {
	d, err := NewDecrypter(ctx, a, f, stdin)
	if err != nil {
		return nil, err
	}
	defer d.ClearKeys()
	return d.OpenRecoveryKeys(f.Keys)
}

// OpenRecoveryKeys decrypts the recovery keys in these files.
func (d *decrypter) OpenRecoveryKeys(paths []string) (keys []ed25519.PrivateKey, err error) {
	for _, path := range paths {
		key, err := d.openRecoveryKey(path)
		if err != nil {
			ClearKeys(keys)
			return nil, err
		}
		keys = append(keys, key)
	}
	return keys, nil
}

func (d *decrypter) openRecoveryKey(path string) (ed25519.PrivateKey, error) {
	text, err := readKeyFile(path, d.stdin)
	if err != nil {
		return nil, err
	}
	defer clear(text)

	if recipients.IsPGPMessage(text) {
		message, _ := usertext.Decode(text) // cannot fail: a PGP message is valid text
		if text, err = d.gpg(usertext.Trim(message)); err != nil {
			return nil, console.UsageErrorf("%s is an OpenPGP message that gpg on this machine cannot decrypt:\n%v\n"+
				"If your key is elsewhere, run gpg -d there, and give the result", usertext.NameFile(path), err)
		}
		defer clear(text)
	}

	key, err := pki.OpenRecovery(text, d.listKeys())
	if err == nil {
		return key, nil
	}

	if _, other := recipients.Identities(text, nil); other == nil {
		return nil, console.UsageErrorf("%s is an identity and no recovery key: give it with --identity", usertext.NameFile(path))
	}
	return nil, d.explainFailure(path, err)
}

// DecryptWithGPG runs gpg to decrypt a small OpenPGP message with one of the user's keys. The caller
// must clear the result after use.
func DecryptWithGPG(ctx context.Context, message []byte) ([]byte, error) {
	var out bytes.Buffer
	var problem LimitedBuffer
	cmd := exec.CommandContext(ctx, "gpg", "--quiet", "--max-output", strconv.Itoa(recipients.MaxIdentity), "--decrypt")
	cmd.Stdin = bytes.NewReader(message)
	cmd.Stdout = &out
	cmd.Stderr = &problem
	cmd.WaitDelay = ProcessWait
	if tty := findTerminal(); tty != "" && os.Getenv("GPG_TTY") == "" {
		// Tell gpg which terminal to use. gpg's standard streams are pipes, so gpg could not ask for a
		// passphrase otherwise.
		cmd.Env = append(os.Environ(), "GPG_TTY="+tty)
	}

	err := cmd.Run()
	if err == nil {
		return out.Bytes(), nil
	}

	clear(out.Bytes())
	if said := strings.TrimSpace(problem.Kept.String()); said != "" {
		return nil, errors.New(said)
	}
	return nil, fmt.Errorf("gpg: %w", err)
}

// findTerminal returns the path of the user's terminal, or "".
func findTerminal() string {
	for fd := range 3 {
		if path, err := os.Readlink("/proc/self/fd/" + strconv.Itoa(fd)); err == nil && term.IsTerminal(fd) {
			return path
		}
	}
	return ""
}
