package pki

import (
	"crypto/ed25519"
	"errors"
	"fmt"

	"filippo.io/age"

	"rolekey/cluster"
	"rolekey/internal/input/recipients"
	"rolekey/internal/input/usertext"
)

// OpenRecovery extracts the private recovery key from the given file content. The content is either the
// encrypted age file that "gnt-cluster init" wrote, or the already decrypted text. An encrypted file is
// decrypted with ids. The caller should zero the key after use.
func OpenRecovery(file []byte, ids []age.Identity) (ed25519.PrivateKey, error) {
	text, err := openRecovery(file, ids)
	if err != nil {
		return nil, fmt.Errorf("open recovery key: %w", err)
	}
	defer clear(text)
	return ParseRecovery(cluster.NewSecret(text))
}

func openRecovery(file []byte, ids []age.Identity) ([]byte, error) {
	switch {
	case len(file) > maxRecoveryFile:
		return nil, fmt.Errorf("it is larger than %d bytes", maxRecoveryFile)
	case recipients.IsPGPMessage(file):
		return nil, errors.New("it is encrypted to an OpenPGP key: decrypt it with gpg -d")
	case !recipients.IsAge(file):
		text, err := usertext.Decode(file)
		return usertext.Trim(text), err
	case len(ids) == 0:
		return nil, errors.New("it is encrypted: give the age identity or ssh private key that opens it")
	}
	return recipients.Open(file, ids...)
}
