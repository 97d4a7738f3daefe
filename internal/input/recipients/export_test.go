package recipients

import "rolekey/cluster"

// Decrypt returns the secret in a file that Encrypt made for an age or SSH key. See [Identities] for
// identityFile and passphrase.
func Decrypt(sealed, identityFile []byte, passphrase func() ([]byte, error)) (cluster.Secret, error) {
	ids, err := Identities(identityFile, passphrase)
	if err != nil {
		return cluster.Secret{}, err
	}
	plain, err := Open(sealed, ids...)
	return cluster.NewSecret(plain), err
}
