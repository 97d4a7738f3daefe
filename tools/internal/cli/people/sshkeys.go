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
	"rolekey/tools/internal/cli/core"
)

// MaxPublicKeys limits the size of a file with public SSH keys.
const MaxPublicKeys = 256 << 10

// personKey is an SSH key that a person may have.
type personKey struct {
	cluster.SSHKey
	comment string
	options cluster.KeyOptions
}

// readSSHKeys returns the keys that these arguments give, each once with the same options.
func readSSHKeys(a *core.App, args []string) (keys []personKey, err error) {
	for _, arg := range args {
		list, source, err := loadSSHKeys(a, arg)
		if err != nil {
			return nil, err
		}
		for _, k := range list {
			key, err := makePersonKey(k)
			if err != nil {
				return nil, core.UsageErrorf("%s, line %d: %v", source, k.Line, err)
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

// loadSSHKeys returns the keys that an argument gives, and what messages call the argument.
func loadSSHKeys(a *core.App, arg string) (keys []pubkeys.Key, source string, err error) {
	in, err := pubkeys.Load(arg, a.OpenInput(), MaxPublicKeys)
	if err != nil {
		return nil, "", fmt.Errorf("read SSH keys: %w", err)
	}
	defer clear(in.Data) // it may be a private key
	source = usertext.NameFile(in.Path)
	if source == "" {
		source = "The argument"
	}
	keys, err = pubkeys.Parse(in.Data)
	switch {
	case errors.Is(err, pubkeys.ErrPrivate):
		err = core.UsageErrorf("%s is a private key, which must stay with its owner. Give the public one%s", source, publicBeside(in.Path))
	case errors.As(err, new(*pubkeys.LineError)):
		err = core.UsageErrorf("%s, %v", source, err)
	case err != nil:
		err = core.UsageErrorf("%s: %v", source, err)
	}
	return keys, source, err
}

// publicBeside names the public half of a private key if it is in the usual place.
func publicBeside(file string) string {
	if _, err := os.Stat(file + ".pub"); err == nil && file != "" {
		return ": " + file + ".pub"
	}
	if strings.HasSuffix(file, ".ppk") {
		return `; PuTTYgen writes it with "Save public key"`
	}
	return "; ssh-keygen -y -f FILE prints it"
}

// makePersonKey returns a key if a person can have it as it is given. The master compares the size
// of an RSA key with --min-rsa-bits.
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

// collectKeyOptions returns the options of those keys that have any.
func collectKeyOptions(keys []personKey) (all cluster.OptionsByKey, err error) {
	for _, k := range keys {
		all = all.With(k.SSHKey, k.options)
	}
	for _, k := range keys {
		if all.Find(k.SSHKey) != k.options {
			return nil, core.UsageErrorf("The SSH key %s is given twice, with different options", k.Fingerprint())
		}
	}
	return all, nil
}

// readKeyNames returns the fingerprints of the keys that the values of --remove-ssh-key name.
func readKeyNames(a *core.App, args []string) (names []string, err error) {
	for _, arg := range args {
		if f, ok := pubkeys.ParseFingerprint(arg); ok {
			names = append(names, string(f))
			continue
		}
		if arg == "all" || strings.HasPrefix(arg, "SHA256:") || strings.HasPrefix(arg, "MD5:") {
			names = append(names, arg) // the master names a fingerprint that fits no key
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
