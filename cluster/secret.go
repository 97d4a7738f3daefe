package cluster

import "fmt"

// Secret holds bytes that must never be printed. Formatting it in any way, including as JSON, yields
// "[redacted]"; only Reveal returns the bytes. Secrets cannot be compared with == or reflect.DeepEqual.
type Secret struct {
	// reveal returns the secret bytes. It is a closure so that package fmt cannot print the bytes.
	// Secret.Format is not enough, because fmt does not call that method for a Secret in an unexported
	// field of another struct. fmt would then print a byte slice in full, and for some verbs would
	// follow a pointer too.
	reveal func() []byte
}

const redacted = "[redacted]"

// NewSecret wraps b without copying it. The Secret takes ownership of b.
func NewSecret(b []byte) Secret { return Secret{func() []byte { return b }} }

// Reveal returns the bytes themselves, not a copy.
func (s Secret) Reveal() []byte {
	if s.reveal == nil {
		return nil
	}
	return s.reveal()
}

// IsZero reports whether there is no secret.
func (s Secret) IsZero() bool { return len(s.Reveal()) == 0 }

// Format implements fmt.Formatter. It prints "[redacted]" for every verb.
func (s Secret) Format(f fmt.State, _ rune) { _, _ = f.Write([]byte(redacted)) }

// MarshalText implements encoding.TextMarshaler. It returns "[redacted]", so that a secret that is
// marshaled by mistake does not leak.
func (s Secret) MarshalText() ([]byte, error) { return []byte(redacted), nil }
