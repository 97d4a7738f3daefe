package cli

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/pubkeys"
	"rolekey/internal/usertext"
	"rolekey/sshkeys"
)

// maxPublicKeys limits the size of a file with public SSH keys.
const maxPublicKeys = 256 << 10

// personKey is an SSH key that a person may have.
type personKey struct {
	cluster.SSHKey
	comment string
}

// readSSHKeys returns the keys that these arguments give, each once.
func (a *app) readSSHKeys(args []string) (keys []personKey, err error) {
	for _, arg := range args {
		list, source, err := a.loadSSHKeys(arg)
		if err != nil {
			return nil, err
		}
		for _, k := range list {
			if err := checkPersonKey(k); err != nil {
				return nil, usage("%s, line %d: %v", source, k.Line, err)
			}
			key := sshkeys.KeyOf(k.Public)
			if !slices.ContainsFunc(keys, func(p personKey) bool { return p.Equal(key) }) {
				keys = append(keys, personKey{key, k.Comment})
			}
		}
	}
	return keys, nil
}

// loadSSHKeys returns the keys that an argument gives, and what messages call the argument.
func (a *app) loadSSHKeys(arg string) (keys []pubkeys.Key, source string, err error) {
	in, err := pubkeys.Load(arg, a.input(), maxPublicKeys)
	if err != nil {
		return nil, "", fmt.Errorf("read SSH keys: %w", err)
	}
	defer clear(in.Data) // it may be a private key
	if source = usertext.NameFile(in.Path); source == "" {
		source = "The argument"
	}
	keys, err = pubkeys.Parse(in.Data)
	switch {
	case errors.Is(err, pubkeys.ErrPrivate):
		err = usage("%s is a private key, which must stay with its owner. Give the public one%s", source, publicBeside(in.Path))
	case errors.As(err, new(*pubkeys.LineError)):
		err = usage("%s, %v", source, err)
	case err != nil:
		err = usage("%s: %v", source, err)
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

// checkPersonKey returns why a person cannot have a key as it is given, or nil.
func checkPersonKey(k pubkeys.Key) error {
	if len(k.Options) > 0 {
		return explainKeyOptions(k.Options)
	}
	if _, err := sshkeys.ParsePersonKey(sshkeys.KeyOf(k.Public)); err != nil {
		return fmt.Errorf("%w. ssh-keygen -t ed25519 makes a good key", err)
	}
	return nil
}

// keyOptionEffects says what happens if a key is added without an option of its line.
var keyOptionEffects = map[string]string{
	"command":           "command= limits the key to one command; as an administrator's key it would open a full root shell on every node",
	"cert-authority":    "cert-authority marks a key that signs certificates; as an administrator's key it would log in itself, and its certificates would not",
	"verify-required":   "without verify-required, sshd would accept the security key without its PIN",
	"no-touch-required": "without no-touch-required, sshd would refuse a security key that signs without a touch",
	"from":              "--from replaces from=",
	"expiry-time":       "--until replaces expiry-time=",
}

// explainKeyOptions says what the loss of each option before a key would mean.
func explainKeyOptions(options []string) error {
	var effects []string
	advice := "Give the key without them only if that is what you want"
	for _, option := range options {
		name, _, _ := strings.Cut(strings.ToLower(option), "=")
		effect, known := keyOptionEffects[name]
		switch {
		case name == "restrict" || !known && strings.HasPrefix(name, "no-") || strings.HasPrefix(name, "permit"):
			effect = "limits on terminals and forwarding would not hold"
		case !known:
			effect = "other words before the key's type would have no effect"
		case name != "from" && name != "expiry-time":
			advice = "To keep that rule, leave the line in authorized_keys on the nodes, and do not add this key"
		}
		if !slices.Contains(effects, effect) {
			effects = append(effects, effect)
		}
	}
	return fmt.Errorf("options before the key are not taken over:\n  %s\n%s", strings.Join(effects, "\n  "), advice)
}

// readKeyNames returns the fingerprints of the keys that the values of --remove-ssh-key name.
func (a *app) readKeyNames(args []string) (names []string, err error) {
	for _, arg := range args {
		if f, ok := pubkeys.ParseFingerprint(arg); ok {
			names = append(names, string(f))
			continue
		}
		if arg == "all" || strings.HasPrefix(arg, "SHA256:") || strings.HasPrefix(arg, "MD5:") {
			names = append(names, arg) // the master names a fingerprint that fits no key
			continue
		}
		keys, _, err := a.loadSSHKeys(arg)
		if err != nil {
			return nil, fmt.Errorf("--remove-ssh-key takes a fingerprint, a public key, its file, or all: %w", err)
		}
		for _, k := range keys {
			names = append(names, sshkeys.Fingerprint(sshkeys.KeyOf(k.Public)))
		}
	}
	return names, nil
}
