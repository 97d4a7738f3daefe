package pubkeys

import (
	"fmt"
	"slices"
	"strings"

	"rolekey/cluster"
)

// ParseOptions parses the authorized_keys options that precede a person's key. It accepts only
// verify-required and no-touch-required, and only for a security key. For any other option, the error
// explains what adding the key without that option would mean.
func (k Key) ParseOptions() (cluster.KeyOptions, error) { return k.ParseOptionsWith("--") }

// ParseOptionsWith is like ParseOptions, but lets the caller choose how the error refers to the
// settings "from" and "until". prefix is put before those names, as in "--from".
func (k Key) ParseOptionsWith(prefix string) (o cluster.KeyOptions, err error) {
	var others []string
	for _, option := range k.Options {
		switch strings.ToLower(option) {
		case "verify-required":
			o.VerifyRequired = true
		case "no-touch-required":
			o.NoTouchRequired = true
		default:
			others = append(others, option)
		}
	}

	if len(others) > 0 {
		return cluster.KeyOptions{}, explainOptions(others, prefix)
	}
	if key := (cluster.SSHKey{Type: k.Public.Type()}); len(k.Options) > 0 && !key.IsSecurityKey() {
		return cluster.KeyOptions{}, fmt.Errorf("%s is only for security keys (sk-...); for a key of type %s, sshd would ignore it", o, key.Type)
	}
	return o, nil
}

// optionEffects maps an authorized_keys option to a message that explains the effect of dropping it, or
// which Rolekey setting replaces it.
var optionEffects = map[string]string{
	"command":        "command= limits the key to one command; as an administrator's key it would open a full root shell on every node",
	"cert-authority": "cert-authority marks a key that signs certificates; as an administrator's key it would log in itself, and its certificates would not",
	"from":           "from replaces from=",
	"expiry-time":    "until replaces expiry-time=",
}

// explainOptions returns an error that rejects the unsupported authorized_keys options, and explains
// what dropping each of them would mean.
func explainOptions(options []string, prefix string) error {
	var effects []string
	advice := "Give the key without these options only if that is what you want; verify-required and no-touch-required can stay"
	for _, option := range options {
		name, _, _ := strings.Cut(strings.ToLower(option), "=")
		effect, known := optionEffects[name]
		switch {
		case name == "restrict" || (!known && strings.HasPrefix(name, "no-")) || strings.HasPrefix(name, "permit"):
			effect = "limits on terminals and forwarding would not hold"
		case !known:
			effect = "other words before the key's type would have no effect"
		case name != "from" && name != "expiry-time":
			advice = "To keep that rule, leave the line in authorized_keys on the nodes, and do not add this key"
		default:
			effect = prefix + effect
		}

		if !slices.Contains(effects, effect) {
			effects = append(effects, effect)
		}
	}

	return fmt.Errorf("options before the key are not taken over:\n  %s\n%s", strings.Join(effects, "\n  "), advice)
}
