package vault

import (
	"crypto/x509"
	"errors"
	"fmt"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/pki"
	"rolekey/seal"
)

// errUnusableCert means that a candidate certificate cannot be parsed, or does not match the private key on
// disk.
var errUnusableCert = errors.New("read candidate certificate")

// installLocked checks that the certificate is a candidate certificate for this
// node and for one of its keys, and writes it to disk.
func (v *Vault) installLocked(ctx seal.Context, der []byte) error {
	cert, err := candidateCert(ctx.Node, der)
	if err != nil {
		return fmt.Errorf("install candidate certificate: %w", err)
	}
	if err := v.findLocked(ctx); err != nil {
		return fmt.Errorf("install candidate certificate: %w", err)
	}

	pair, next, err := v.pairFor(v.ring, cert)
	switch {
	case errors.Is(err, errUnusableCert):
		return fmt.Errorf("install candidate certificate: %w", keysLost("the key on disk is another"))
	case err != nil:
		return fmt.Errorf("install candidate certificate: %w", orLost(err))
	}

	err = atomicfile.Write(v.at.CandidateCert(), pki.EncodeCert(der), atomicfile.Options{Mode: 0o644, UID: -1, GID: -1, Sync: true})
	if err != nil {
		return fmt.Errorf("install candidate certificate: %w", err)
	}

	t := pair.TLS()
	v.client = &t
	if next {
		return v.promoteNext()
	}
	return nil
}

func candidateCert(node cluster.NodeID, der []byte) (*x509.Certificate, error) {
	cert, err := pki.ParseCertDER(der)
	if err != nil {
		return nil, err
	}
	id, err := pki.Identify(cert)
	if err != nil {
		return nil, err
	}
	if id.Kind != pki.KindCandidate || id.Node != node {
		return nil, cluster.Errorf(cluster.CodeIdentityMismatch, "it is a %s certificate of node %s", id.Kind, id.Node)
	}
	return cert, nil
}

// findLocked loads the existing keys, for which a certificate has been issued. If they are missing, it
// returns an error with CodeKeysLost. It does not create new keys, because they would match neither the
// certificate nor the map, and would hide the loss.
func (v *Vault) findLocked(ctx seal.Context) error {
	for _, p := range []string{v.at.Keyring(), v.at.SigningKey(), v.at.CandidateKey()} {
		if atomicfile.Missing(p) {
			return keysLost(p + " is missing")
		}
	}
	err := v.openLocked(ctx)
	if errors.Is(err, errUnusableCert) {
		// The certificate on disk is unusable. Remove it and retry, since it is about to be replaced.
		if err = atomicfile.Remove(v.at.CandidateCert()); err == nil {
			err = v.openLocked(ctx)
		}
	}
	return orLost(err)
}

// permanentKeyErrors lists the errors that mean that the keys are permanently unreadable, so that retrying cannot
// help.
var permanentKeyErrors = []error{
	seal.ErrKeyringMissing, seal.ErrKeyringDamaged, seal.ErrKeyringForeign, seal.ErrWrongKey, seal.ErrTruncated, seal.ErrTampered,
}

// orLost converts err to an error with CodeKeysLost if it indicates damaged or missing files. Other
// errors, such as those from an unresponsive disk, may be temporary and are returned unchanged.
func orLost(err error) error {
	if slices.ContainsFunc(permanentKeyErrors, func(lost error) bool { return errors.Is(err, lost) }) {
		return keysLost(err.Error())
	}
	return err
}

func keysLost(why string) error {
	return cluster.Errorf(cluster.CodeKeysLost, "this node has lost the candidate keys that the certificate was issued for: %s", why).
		WithHint("the master gives the node a new start as a candidate; if it does not, set the node's master_candidate flag to no and to yes again")
}
