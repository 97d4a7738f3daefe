package pki

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/input/recipients"
)

// Recovery is a newly generated recovery key pair. The public key goes into the candidate map, and the
// private key is encrypted to the administrators.
type Recovery struct {
	Public ed25519.PublicKey

	// Ciphertext is the encrypted private key in ASCII armor. It is an OpenPGP message if all
	// recipients have OpenPGP keys, and an age file otherwise.
	Ciphertext []byte
}

// NewRecovery generates a recovery key for the given cluster. The private key is returned only in
// encrypted form. The parameter to lists the public keys of the recipients. Each recipient can
// decrypt the recovery key alone.
func NewRecovery(id cluster.UUID, to []string) (Recovery, error) {
	keys, err := parseRecipients(to)
	if err != nil {
		return Recovery{}, err
	}

	pub, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		return Recovery{}, fmt.Errorf("make recovery key: %w", err)
	}
	defer clear(key)

	text, err := recoveryText(id, key)
	if err != nil {
		return Recovery{}, fmt.Errorf("make recovery key: %w", err)
	}
	defer clear(text)

	ciphertext, err := recipients.Encrypt(keys, cluster.NewSecret(text))
	if err != nil {
		return Recovery{}, fmt.Errorf("encrypt recovery key: %w", err)
	}
	if len(ciphertext) > maxRecoveryFile {
		return Recovery{}, fmt.Errorf("encrypt recovery key: the file would be larger than %d bytes: give fewer recipients", maxRecoveryFile)
	}

	return Recovery{Public: pub, Ciphertext: ciphertext}, nil
}

// recoveryText returns the private recovery key in PEM, preceded by a line that tells a human reader
// what the file is. PEM parsers skip that line.
func recoveryText(id cluster.UUID, key ed25519.PrivateKey) ([]byte, error) {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	defer clear(der)
	head := []byte("Rolekey recovery key of cluster " + id.String() + "\n")
	body := pem.EncodeToMemory(&pem.Block{Type: pemKey, Bytes: der})
	defer clear(body)
	return append(head, body...), nil
}

// ParseRecovery parses a decrypted private recovery key, as needed by "gnt-cluster recover".
func ParseRecovery(text cluster.Secret) (ed25519.PrivateKey, error) {
	signer, err := ParseKey(text)
	if err != nil {
		return nil, fmt.Errorf("read recovery key: %w", err)
	}
	key, ok := signer.(ed25519.PrivateKey)
	if !ok {
		return nil, errors.New("read recovery key: not an Ed25519 key")
	}
	return key, nil
}

// CheckRecipients checks that data can be encrypted to the given public keys. The error identifies the
// first unusable key.
func CheckRecipients(to []string) error {
	_, err := EncryptTo(io.Discard, to)
	return err
}

// parseRecipients parses and validates the public keys to encrypt to. Each OpenPGP key is reduced to
// the subkey that gpg would choose at the current time.
func parseRecipients(texts []string) (to []recipients.Recipient, err error) {
	if len(texts) == 0 || len(texts) > maxRecipients {
		return nil, fmt.Errorf("%d recipients given, want 1 to %d", len(texts), maxRecipients)
	}

	now := time.Now()
	for i, text := range texts {
		r, err := recipients.Accept(text, now)
		if err != nil {
			return nil, fmt.Errorf("recipient %d: %w", i+1, err)
		}
		r = r.At(now)

		same := func(other recipients.Recipient) bool { return other.Text == r.Text }
		if first := slices.IndexFunc(to, same); first >= 0 {
			return nil, fmt.Errorf("recipient %d: the same as recipient %d", i+1, first+1)
		}
		if i > 0 && r.IsPostQuantum() != to[0].IsPostQuantum() {
			return nil, fmt.Errorf("recipient %d: post-quantum keys cannot be mixed with others, which would undo their protection", i+1)
		}

		to = append(to, r)
	}
	return to, nil
}
