package seal

import (
	"fmt"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
)

// maxFile bounds the plaintext of a sealed file. Sealed files hold keys, so they
// are small.
const maxFile = 1 << 20

// filePurpose prefixes purpose with "file/", so that an encrypted file cannot be substituted for
// another kind of encrypted data.
func filePurpose(purpose string) string { return "file/" + purpose }

// SealFile encrypts secret and writes it atomically and durably to path, with mode 0600. The purpose,
// such as "signing-key", is authenticated with the data, so OpenFile fails unless it is given the same
// purpose.
func (k *Keyring) SealFile(path, purpose string, secret cluster.Secret) error {
	plaintext := secret.Reveal()
	if len(plaintext) > maxFile {
		return fmt.Errorf("seal file %s: %d bytes: %w", path, len(plaintext), ErrTooLarge)
	}
	record := k.Seal(filePurpose(purpose), 0, plaintext)
	if err := atomicfile.Write(path, record, atomicfile.Durable(0o600)); err != nil {
		return fmt.Errorf("seal file: %w", err)
	}
	return nil
}

// OpenFile reads and decrypts a file that SealFile wrote with the same purpose. If the file is missing,
// the error wraps fs.ErrNotExist.
func (k *Keyring) OpenFile(path, purpose string) (cluster.Secret, error) {
	record, err := readPrivate(path, maxFile+int64(Overhead))
	if err != nil {
		return cluster.Secret{}, fmt.Errorf("open sealed file %s: %w", path, err)
	}
	plaintext, err := k.open(filePurpose(purpose), 0, record)
	if err != nil {
		return cluster.Secret{}, fmt.Errorf("open sealed file %s: %w", path, err)
	}
	return cluster.NewSecret(plaintext), nil
}
