package core

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"rolekey/internal/input/pubkeys"
	"rolekey/internal/input/recipients"
	"rolekey/internal/safetext"
	"rolekey/tools/console"
)

// RecipientKeys are the public keys that a file is encrypted to.
type RecipientKeys []recipients.Recipient

// ReadRecipientKeys returns the public keys given in the values of a command-line option, without
// duplicates. Each value is either a key or the name of a file with keys.
func ReadRecipientKeys(option string, values []string, stdin io.Reader, now time.Time) (RecipientKeys, error) {
	var all RecipientKeys
	for _, given := range values {
		keys, err := readRecipientValue(option, given, stdin, now)
		if err != nil {
			return nil, err
		}

		for _, key := range keys {
			if !slices.Contains(all.ListTexts(), key.Text) {
				all = append(all, key)
			}
		}
		if len(all) > recipients.MaxKeys {
			return nil, console.UsageErrorf("--%s: more than %d keys are given", option, recipients.MaxKeys)
		}
	}
	return all, nil
}

// ReadOneRecipient returns the public key that the value of a command-line option specifies, as one
// line of text. It returns an error if the value specifies several keys.
func ReadOneRecipient(a *App, option, given string) (string, error) {
	keys, err := readRecipientValue(option, given, a.In, a.Now())
	if err != nil {
		return "", err
	}
	if len(keys) > 1 {
		return "", console.UsageErrorf("--%s: several keys are given, and a person has one: %s", option, strings.Join(keys.ListNames(), ", "))
	}
	return keys[0].Text, nil
}

func readRecipientValue(option, given string, stdin io.Reader, now time.Time) (keys RecipientKeys, err error) {
	in, err := pubkeys.Load(given, stdin, recipients.MaxText)
	if err == nil {
		keys, err = recipients.AcceptAll(in.Data, now)
	}
	if err == nil {
		return keys, nil
	}

	if failed := (*os.PathError)(nil); errors.As(err, &failed) {
		err = failed.Err // drop the path, which the message below already contains
	}
	if at := (*pubkeys.LineError)(nil); errors.As(err, &at) && in.Path == "" && !strings.Contains(given, "\n") {
		err = at.Err
	}
	return nil, console.UsageErrorf("%s: %v", strings.TrimSpace("--"+option+" "+in.Path), err)
}

// NamesStdin reports whether the value of a command-line option refers to standard input.
func NamesStdin(given string) bool {
	path, _ := pubkeys.FindFile(given)
	return path == "-"
}

// ListTexts returns the keys in the text form that the daemons accept.
func (keys RecipientKeys) ListTexts() []string {
	texts := []string{}
	for _, key := range keys {
		texts = append(texts, key.Text)
	}
	return texts
}

// ListNames returns a human-readable description of each key.
func (keys RecipientKeys) ListNames() []string {
	names := []string{}
	for _, key := range keys {
		names = append(names, fmt.Sprintf("%s key %s", key.Kind, key))
	}
	return names
}

// NoteRecoveryReaders prints the keys to which the given recovery key file is encrypted. "age -d" does
// not work with OpenPGP keys. So if there are such keys, the output also explains how to decrypt the
// file with gpg.
func NoteRecoveryReaders(a *App, keys RecipientKeys, path string) {
	pgp := 0
	for i, name := range keys.ListNames() {
		a.PrintWarning("The recovery key is encrypted to the %s", name)
		if keys[i].Kind == recipients.OpenPGP {
			pgp++
		}
	}

	switch pgp {
	case 0:
	case len(keys):
		a.PrintWarning("The file is an OpenPGP message: gpg -d decrypts it.")
	default:
		a.PrintWarning("With an OpenPGP key, this prints the identity that decrypts it: "+
			"gnt-cluster backup --sealed-key %s | gpg -d", safetext.QuoteWordAlways(path))
	}
}
