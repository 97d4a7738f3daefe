package pki

import (
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
)

// ErrNoPair means that no certificate has been installed yet.
var ErrNoPair = errors.New("no certificate installed yet")

const (
	keyMode  = 0o600
	certMode = 0o644
)

// Pair is a certificate with its private key.
type Pair struct {
	Cert *x509.Certificate
	key  hiddenKey
}

// NewPair returns the pair of a certificate and its key. It returns an error if
// they do not belong together.
func NewPair(cert *x509.Certificate, key crypto.Signer) (Pair, error) {
	if !samePublic(key, cert.PublicKey) {
		return Pair{}, errors.New("make pair: the private key does not belong to the certificate")
	}
	return Pair{Cert: cert, key: hide(key)}, nil
}

// Key returns the private key, or nil for the zero Pair.
func (p Pair) Key() crypto.Signer {
	if p.key == nil {
		return nil
	}
	return p.key()
}

// Format implements fmt.Formatter, so that no verb prints the key.
func (p Pair) Format(f fmt.State, _ rune) { _, _ = f.Write([]byte("Pair([redacted])")) }

// TLS returns the pair in the form that crypto/tls uses.
func (p Pair) TLS() tls.Certificate {
	return tls.Certificate{Certificate: [][]byte{p.Cert.Raw}, PrivateKey: p.Key(), Leaf: p.Cert}
}

// Files locates a certificate and its private key on disk, in Dir/Name.pem and Dir/Name.key. While the
// pair is being replaced, the new key is in Dir/Name.key.next. Renaming the new certificate into place
// commits the replacement. If the process crashes after that rename, the next Load completes the
// replacement (see "Files of a pair" in pki/README.rst).
type Files struct {
	Dir  string
	Name string
}

func (f Files) cert() string { return filepath.Join(f.Dir, f.Name+".pem") }
func (f Files) key() string  { return filepath.Join(f.Dir, f.Name+".key") }
func (f Files) next() string { return f.key() + ".next" }

// Load returns the installed certificate and its key. The error wraps ErrNoPair if no certificate is
// installed.
func (f Files) Load() (Pair, error) {
	p, err := f.load()
	if err != nil {
		return Pair{}, fmt.Errorf("load pair %s: %w", f.cert(), err)
	}
	return p, nil
}

func (f Files) load() (Pair, error) {
	text, err := atomicfile.ReadFile(f.cert(), maxPEMFile)
	if errors.Is(err, fs.ErrNotExist) {
		return Pair{}, ErrNoPair
	}
	if err != nil {
		return Pair{}, err
	}

	cert, err := ParseCert(text)
	if err != nil {
		return Pair{}, err
	}

	// Try the current key first. A failure to read it is reported only if the key in the .next file
	// does not match the certificate either.
	key, errKey := ReadKey(f.key())
	if errKey == nil && samePublic(key, cert.PublicKey) {
		return Pair{Cert: cert, key: hide(key)}, nil
	}

	next, errNext := ReadKey(f.next())
	if errNext != nil || !samePublic(next, cert.PublicKey) {
		return Pair{}, errors.Join(errors.New("no private key here belongs to the certificate"), errKey, errNext)
	}
	return Pair{Cert: cert, key: hide(next)}, f.promote()
}

// Prepare returns the private key for the next certificate request, generating and storing it on the
// first call. It returns the same key until Install or Discard is called, even across restarts, because
// a join token can be retried only with the key that first used it.
func (f Files) Prepare() (crypto.Signer, error) {
	// Call load to complete an interrupted Install. Otherwise the key of that installation would still
	// be in the .next file, and would be used again. Ignore the error, because a node with a damaged
	// certificate or key must still be able to request new ones.
	_, _ = f.load()

	key, err := ReadKey(f.next())
	if err == nil {
		return key, nil
	}
	if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, errBadKey) {
		return nil, fmt.Errorf("prepare key: %w", err)
	}

	if key, err = GenerateKey(); err != nil {
		return nil, err
	}
	if err := WriteKey(f.next(), key); err != nil {
		return nil, fmt.Errorf("prepare key: %w", err)
	}
	return key, nil
}

// PrepareAnew is like Prepare, but replaces a prepared key that is older than preparedLife. It is for
// renewals that the master initiates. Such a renewal requests the certificate right after preparing the
// key, so an old prepared key must be left over from an abandoned renewal.
func (f Files) PrepareAnew(now time.Time) (crypto.Signer, error) {
	if LiesLong(f.next(), now) {
		if err := f.Discard(); err != nil {
			return nil, fmt.Errorf("prepare key: %w", err)
		}
	}
	return f.Prepare()
}

// preparedLife is how long a key generated for a renewal may wait for its certificate before it is
// replaced. A renewal normally takes seconds. The limit matters when keys are renewed because a disk or
// backup was stolen: the new key must not be a leftover that the thief also has.
const preparedLife = time.Hour

// LiesLong reports whether the file at path, which holds a key generated for a renewal, is too old to
// use (over an hour). It returns false if the file cannot be examined.
func LiesLong(path string, now time.Time) bool {
	info, err := os.Lstat(path)
	return err == nil && now.Sub(info.ModTime()) > preparedLife
}

// Install makes cert the current certificate. The caller must have verified the certificate. It must
// match either the current key or the key from Prepare. In the second case, the prepared key becomes
// the current key.
func (f Files) Install(cert *x509.Certificate) error {
	steps, err := f.installSteps(cert)
	for i := 0; err == nil && i < len(steps); i++ {
		err = steps[i]()
	}
	if err != nil {
		return fmt.Errorf("install pair %s: %w", f.cert(), err)
	}
	return nil
}

// installSteps returns the file operations that install cert, in order. It is safe to crash between any
// two of them.
func (f Files) installSteps(cert *x509.Certificate) ([]func() error, error) {
	write := func() error {
		return atomicfile.Write(f.cert(), EncodeCert(cert.Raw), atomicfile.Durable(certMode))
	}

	if next, err := ReadKey(f.next()); err == nil && samePublic(next, cert.PublicKey) {
		return []func() error{write, f.promote}, nil
	}

	key, err := ReadKey(f.key())
	if err != nil {
		return nil, err
	}
	if !samePublic(key, cert.PublicKey) {
		return nil, errors.New("the certificate belongs neither to the prepared key nor to the key in use")
	}
	return []func() error{write}, nil
}

// promote renames the key that Prepare generated over the current key file.
func (f Files) promote() error {
	if err := os.Rename(f.next(), f.key()); err != nil {
		return err
	}
	return atomicfile.SyncDir(f.Dir)
}

// Discard deletes the key that Prepare generated, if any. It first completes an interrupted Install,
// whose certificate would otherwise lose its key.
func (f Files) Discard() error {
	if _, err := f.Load(); err != nil && !errors.Is(err, ErrNoPair) {
		return err
	}
	return removeAll(f.next())
}

// Remove deletes the certificate, its key, and any key left by Prepare. The keys are deleted first, so
// that a crash may leave a certificate without a key, but never a key without a certificate.
func (f Files) Remove() error { return removeAll(f.next(), f.key(), f.cert()) }

// removeAll removes the given files, along with any temporary files left by interrupted writes to them.
func removeAll(paths ...string) error {
	var errs []error
	for _, p := range paths {
		errs = append(errs, atomicfile.Remove(atomicfile.TempName(p)), atomicfile.Remove(p))
	}
	return errors.Join(errs...)
}

// WriteKey writes a private key to a file that only its owner can read.
func WriteKey(path string, key crypto.Signer) error {
	text, err := EncodeKey(key)
	if err != nil {
		return err
	}
	defer clear(text.Reveal())
	return atomicfile.Write(path, text.Reveal(), atomicfile.Durable(keyMode))
}

// ReadKey reads a PEM private key from a file written by WriteKey.
func ReadKey(path string) (crypto.Signer, error) {
	text, err := atomicfile.ReadFile(path, maxPEMFile)
	if err != nil {
		return nil, err
	}
	defer clear(text)
	key, err := ParseKey(cluster.NewSecret(text))
	if err != nil {
		return nil, fmt.Errorf("read key %s: %w", path, err)
	}
	return key, nil
}
