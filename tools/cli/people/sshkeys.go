package people

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/input/pubkeys"
	"rolekey/internal/input/usertext"
	"rolekey/sshkeys"
	"rolekey/tools/cli/core"
	"rolekey/tools/console"
)

// MaxPublicKeys limits the size of a file with public SSH keys.
const MaxPublicKeys = 256 << 10

// personKey is a public SSH key that has been validated for use by an administrator, with its comment
// and options.
type personKey struct {
	cluster.SSHKey
	comment string
	options cluster.KeyOptions
}

// readSSHKeys reads and validates the public SSH keys in args, each of which is a key or a file of
// keys. A key that occurs several times with the same options is returned once.
func readSSHKeys(a *core.App, args []string) (keys []personKey, err error) {
	for _, arg := range args {
		list, source, err := loadSSHKeys(a, arg)
		if err != nil {
			return nil, err
		}

		for _, k := range list {
			key, err := makePersonKey(k)
			if err != nil {
				return nil, console.UsageErrorf("%s, line %d: %v", source, k.Line, err)
			}

			if pubkeys.IsEmergencyComment(k.Comment) {
				a.PrintWarning("Warning: %s, line %d: %s", source, k.Line, pubkeys.EmergencyWarning)
			}
			if !slices.ContainsFunc(keys, func(p personKey) bool { return p.Equal(key.SSHKey) && p.options == key.options }) {
				keys = append(keys, key)
			}
		}
	}
	return keys, nil
}

// loadSSHKeys parses the public keys in arg, which is a key, a file name, or "-" for standard input.
// source is the name by which messages refer to that input.
func loadSSHKeys(a *core.App, arg string) (keys []pubkeys.Key, source string, err error) {
	in, err := pubkeys.Load(arg, a.In, MaxPublicKeys)
	if err != nil {
		return nil, "", fmt.Errorf("read SSH keys: %w", err)
	}
	defer clear(in.Data) // the user may have passed a private key by mistake

	source = usertext.NameFile(in.Path)
	if source == "" {
		source = "The argument"
	}

	keys, err = pubkeys.Parse(in.Data)
	switch {
	case errors.Is(err, pubkeys.ErrPrivate):
		err = console.UsageErrorf("%s is a private key, which must stay with its owner. Give the public one%s", source, formatPublicKeyHint(in.Path))
	case errors.As(err, new(*pubkeys.LineError)):
		err = console.UsageErrorf("%s, %v", source, err)
	case err != nil:
		err = console.UsageErrorf("%s: %v", source, err)
	}
	return keys, source, err
}

// formatPublicKeyHint returns a suffix for the error message shown when the user has passed a private
// key file. The suffix explains how to get the public key, and points to the matching .pub file if
// there is one.
func formatPublicKeyHint(file string) string {
	if _, err := os.Stat(file + ".pub"); err == nil && file != "" {
		return ": " + file + ".pub"
	}
	if strings.HasSuffix(file, ".ppk") {
		return `; PuTTYgen writes it with "Save public key"`
	}
	return "; ssh-keygen -y -f FILE prints it"
}

// makePersonKey converts k to a personKey, or returns an error if the key or its options are not
// allowed for an administrator. Checking the size of an RSA key against the cluster's --min-rsa-bits is
// left to the master.
func makePersonKey(k pubkeys.Key) (personKey, error) {
	options, err := k.ParseOptions()
	if err != nil {
		return personKey{}, err
	}
	key := sshkeys.KeyOf(k.Public)
	if err := sshkeys.CheckPersonKey(key, cluster.LeastRSABits); err != nil {
		return personKey{}, fmt.Errorf("%w. ssh-keygen -t ed25519 makes a good key", err)
	}
	return personKey{key, k.Comment, options}, nil
}

// collectKeyOptions returns the options of the SSH keys, indexed by key, omitting keys without options.
// It fails if a key is given twice with different options.
func collectKeyOptions(keys []personKey) (all cluster.OptionsByKey, err error) {
	for _, k := range keys {
		all = all.With(k.SSHKey, k.options)
	}
	for _, k := range keys {
		if all.Find(k.SSHKey) != k.options {
			return nil, console.UsageErrorf("The SSH key %s is given twice, with different options", k.Fingerprint())
		}
	}
	return all, nil
}

// readKeyNames converts the values of --remove-ssh-key to key fingerprints. The value "all" is passed
// through.
func readKeyNames(a *core.App, args []string) (names []string, err error) {
	for _, arg := range args {
		if f, ok := pubkeys.ParseFingerprint(arg); ok {
			names = append(names, string(f))
			continue
		}
		if arg == "all" || strings.HasPrefix(arg, "SHA256:") || strings.HasPrefix(arg, "MD5:") {
			// Pass on even a malformed fingerprint; the master reports that it matches no key.
			names = append(names, arg)
			continue
		}

		keys, _, err := loadSSHKeys(a, arg)
		if err != nil {
			return nil, fmt.Errorf("--remove-ssh-key takes a fingerprint, a public key, its file, or all: %w", err)
		}
		for _, k := range keys {
			names = append(names, sshkeys.Fingerprint(sshkeys.KeyOf(k.Public)))
		}
	}
	return names, nil
}
