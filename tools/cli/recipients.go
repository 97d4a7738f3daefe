package cli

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
)

// recipientKeys are the public keys that a file is encrypted to.
type recipientKeys []recipients.Recipient

// readRecipientKeys returns the keys that the values of an option give, each once. A value is a
// key, or a file of such keys.
func readRecipientKeys(option string, values []string, stdin io.Reader, now time.Time) (recipientKeys, error) {
	var all recipientKeys
	for _, given := range values {
		keys, err := readRecipientValue(option, given, stdin, now)
		if err != nil {
			return nil, err
		}
		for _, key := range keys {
			if !slices.Contains(all.listTexts(), key.Text) {
				all = append(all, key)
			}
		}
		if len(all) > recipients.MaxKeys {
			return nil, usageErrorf("--%s: more than %d keys are given", option, recipients.MaxKeys)
		}
	}
	return all, nil
}

// readOneRecipient returns the only key that a value gives, in one line.
func (a *app) readOneRecipient(option, given string) (string, error) {
	keys, err := readRecipientValue(option, given, a.openInput(), a.now())
	if err != nil {
		return "", err
	}
	if len(keys) > 1 {
		return "", usageErrorf("--%s: several keys are given, and a person has one: %s", option, strings.Join(keys.listNames(), ", "))
	}
	return keys[0].Text, nil
}

func readRecipientValue(option, given string, stdin io.Reader, now time.Time) (keys recipientKeys, err error) {
	in, err := pubkeys.Load(given, stdin, recipients.MaxText)
	if err == nil {
		keys, err = recipients.AcceptAll(in.Data, now)
	}
	if err == nil {
		return keys, nil
	}
	if failed := (*os.PathError)(nil); errors.As(err, &failed) {
		err = failed.Err // the message names the file already
	}
	if at := (*pubkeys.LineError)(nil); errors.As(err, &at) && in.Path == "" && !strings.Contains(given, "\n") {
		err = at.Err
	}
	return nil, usageErrorf("%s: %v", strings.TrimSpace("--"+option+" "+in.Path), err)
}

// namesStdin reports whether a value stands for standard input.
func namesStdin(given string) bool {
	path, _ := pubkeys.FindFile(given)
	return path == "-"
}

// listTexts returns the keys as the daemons take them.
func (keys recipientKeys) listTexts() []string {
	texts := []string{}
	for _, key := range keys {
		texts = append(texts, key.Text)
	}
	return texts
}

// listNames returns the keys as people know them.
func (keys recipientKeys) listNames() []string {
	names := []string{}
	for _, key := range keys {
		names = append(names, fmt.Sprintf("%s key %s", key.Kind, key))
	}
	return names
}

// noteRecoveryReaders says who can open the file with a recovery key, and how if age -d cannot.
func (a *app) noteRecoveryReaders(keys recipientKeys, path string) {
	pgp := 0
	for i, name := range keys.listNames() {
		a.printWarning("The recovery key is encrypted to the %s", name)
		if keys[i].Kind == recipients.OpenPGP {
			pgp++
		}
	}
	switch pgp {
	case 0:
	case len(keys):
		a.printWarning("The file is an OpenPGP message: gpg -d opens it.")
	default:
		a.printWarning("With an OpenPGP key, this prints the identity that opens it: gnt-cluster backup --sealed-key %s | gpg -d", quoteWord(path))
	}
}
