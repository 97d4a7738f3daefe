package vault

import (
	"crypto"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"rolekey/internal/atomicfile"
	"rolekey/pki"
	"rolekey/rpc"
	"rolekey/seal"
)

// The client key is replaced in the same way as pki.Files replaces keys, except that the files are
// encrypted. The next key is first stored in a second file beside the current key. Writing the new
// certificate commits the replacement. If the process crashes after that, whoever reads the keys next
// renames the new key file to its final name.

// readKey reads the client key at path, and decrypts it with ring.
func readKey(ring *seal.Keyring, path string) (crypto.Signer, error) {
	secret, err := ring.OpenFile(path, PurposeClientKey)
	if err != nil {
		return nil, fmt.Errorf("read candidate key: %w", err)
	}
	key, err := pki.ParseKey(secret)
	if err != nil {
		return nil, fmt.Errorf("read candidate key: %w", err)
	}
	return key, nil
}

// pairFor pairs cert with the matching private key, which is either the current client key or the one
// prepared for a renewal. next is true in the second case.
func (v *Vault) pairFor(ring *seal.Keyring, cert *x509.Certificate) (pair pki.Pair, next bool, err error) {
	key, err := readKey(ring, v.at.CandidateKey())
	if err == nil {
		if pair, err = pki.NewPair(cert, key); err == nil {
			return pair, false, nil
		}
		err = fmt.Errorf("%w: %w", errUnusableCert, err)
	}

	if key, nextErr := readKey(ring, v.at.NextCandidateKey()); nextErr == nil {
		if pair, nextErr := pki.NewPair(cert, key); nextErr == nil {
			return pair, true, nil
		}
	}
	return pki.Pair{}, false, err
}

// promoteNext renames the next client key over the current one, which destroys the current key.
func (v *Vault) promoteNext() error {
	if err := os.Rename(v.at.NextCandidateKey(), v.at.CandidateKey()); err != nil {
		return fmt.Errorf("replace candidate key: %w", err)
	}
	return atomicfile.SyncDir(v.at.MasterdDir())
}

// nextLocked returns the public keys with a certificate request for the next client key. The first call
// creates that key. Later calls use the same key until its certificate is installed, or until the key
// is too old.
func (v *Vault) nextLocked(r rpc.LocalKeysRequest) (rpc.CandidateKeys, error) {
	ctx := seal.Context{Cluster: r.Cluster, Node: r.Node, Incarnation: r.Incarnation}
	if err := v.findLocked(ctx); err != nil { // loading the keys also completes an interrupted replacement
		return rpc.CandidateKeys{}, fmt.Errorf("prepare candidate key: %w", err)
	}

	if pki.LiesLong(v.at.NextCandidateKey(), time.Now()) {
		if err := atomicfile.Remove(v.at.NextCandidateKey()); err != nil {
			return rpc.CandidateKeys{}, fmt.Errorf("prepare candidate key: %w", err)
		}
	}

	key, err := readKey(v.ring, v.at.NextCandidateKey())
	if errors.Is(err, fs.ErrNotExist) {
		if err = createClient(v.ring, v.at.NextCandidateKey()); err == nil {
			key, err = readKey(v.ring, v.at.NextCandidateKey())
		}
	}
	if err != nil {
		return rpc.CandidateKeys{}, fmt.Errorf("prepare candidate key: %w", err)
	}

	keys, err := v.publicLocked(r)
	if err != nil {
		return rpc.CandidateKeys{}, err
	}
	keys.CSR, err = pki.NewCSR(key)
	return keys, err
}
