package cluster

import (
	"encoding/base64"
	"maps"
	"strings"
)

// The lowest, default and highest values of the min_rsa_bits setting, which is the minimum size that
// people's RSA keys must have.
const (
	LeastRSABits      = 2048
	DefaultMinRSABits = 3072
	MostRSABits       = 8192
)

// Fingerprint returns the SHA256 fingerprint in OpenSSH's form.
func (k SSHKey) Fingerprint() string {
	sum := DigestOf(k.Blob)
	return "SHA256:" + base64.RawStdEncoding.EncodeToString(sum[:])
}

// IsSecurityKey reports whether the private key is on a FIDO authenticator.
func (k SSHKey) IsSecurityKey() bool { return strings.HasPrefix(k.Type, "sk-") }

// KeyOptions are the options of a security key in authorized_keys; see sshd(8).
type KeyOptions struct {
	NoTouchRequired bool `json:"no_touch_required,omitempty"`
	VerifyRequired  bool `json:"verify_required,omitempty"`
}

// String returns the options as a comma-separated list in authorized_keys syntax.
func (o KeyOptions) String() string {
	var words []string
	if o.NoTouchRequired {
		words = append(words, "no-touch-required")
	}
	if o.VerifyRequired {
		words = append(words, "verify-required")
	}
	return strings.Join(words, ",")
}

// OptionsByKey maps SSH key fingerprints to the keys' options. Keys without options have no entry, and
// an empty map is always nil. Treat it as immutable; With returns a modified copy.
type OptionsByKey map[string]KeyOptions

// Find returns the options of key k, or the zero value if it has none.
func (m OptionsByKey) Find(k SSHKey) KeyOptions {
	if len(m) == 0 {
		return KeyOptions{}
	}
	return m[k.Fingerprint()]
}

// With returns a map like m in which key k has the options o. It does not modify m.
func (m OptionsByKey) With(k SSHKey, o KeyOptions) OptionsByKey {
	if m.Find(k) == o {
		return m
	}

	next := OptionsByKey{}
	maps.Copy(next, m)
	next[k.Fingerprint()] = o
	if o == (KeyOptions{}) {
		delete(next, k.Fingerprint())
	}

	if len(next) == 0 {
		return nil
	}
	return next
}

// Select returns the subset of m that applies to the given keys.
func (m OptionsByKey) Select(keys []SSHKey) (selected OptionsByKey) {
	for _, k := range keys {
		selected = selected.With(k, m.Find(k))
	}
	return selected
}
