// Package vault holds the keys that make a node a master candidate, and protects them on its disk with
// autolock (see lock.go).
//
// A candidate has a client key with a certificate, by which other nodes recognize its calls, and a
// signing key, with which it signs candidate maps. Both keys are sealed (encrypted and authenticated)
// on disk; the certificate is not secret. A renewal stores the next key beside the current one. After a
// crash at any moment, the next call of Open or Ensure completes the interrupted change.
package vault

import (
	"crypto/ed25519"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/paths"
	"rolekey/pki"
	"rolekey/rpc"
	"rolekey/seal"
)

// Vault holds the candidate keys of this node. Its methods may be called
// concurrently.
type Vault struct {
	at   paths.Layout
	step func(string) error // hook that is called before each write that Follow makes

	following sync.Mutex // serializes calls of Follow

	// files is held while key files are read or written, and must be locked before mu. Follow does its
	// I/O without holding mu, so that this node can keep signing maps.
	files sync.Mutex
	lock  *Lock

	mu      sync.Mutex
	ring    *seal.Keyring      // nil if there are no keys, or before Open
	signing ed25519.PrivateKey // the key that the newest known map lists
	other   ed25519.PrivateKey // the previous or next signing key during a renewal
	client  *tls.Certificate   // nil if no certificate is installed
}

// The purpose labels under which a candidate's key files are encrypted at rest. A file that was encrypted
// for one purpose cannot be decrypted for another. The labels are part of the on-disk format.
const (
	PurposeClientKey  = "candidate-key"
	PurposeSigningKey = "signing-key"
)

// New returns a vault for the key files in cfg.Paths, whose keyring is locked as cfg says. It reads no
// files; call Open to load the keys.
func New(cfg LockConfig) *Vault {
	if cfg.Step == nil {
		cfg.Step = func(string) error { return nil }
	}
	return &Vault{at: cfg.Paths, step: cfg.Step, lock: NewLock(cfg)}
}

// Present reports whether any of the files that only a master candidate has exists on disk.
func (v *Vault) Present() bool {
	for _, p := range v.at.CandidateFiles() {
		if _, err := os.Lstat(p); err == nil {
			return true
		}
	}
	return false
}

// Open loads the keys from disk. It succeeds if there are none.
func (v *Vault) Open(ctx seal.Context) error {
	v.files.Lock()
	defer v.files.Unlock()
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.openLocked(ctx)
}

func (v *Vault) openLocked(ctx seal.Context) error {
	if v.ring != nil {
		if v.ring.Context() == ctx {
			return nil
		}
		return fmt.Errorf("open candidate keys: %w: destroy them first", seal.ErrKeyringForeign)
	}
	if !v.Present() {
		return nil
	}

	ring, err := v.lock.Open(ctx)
	if err != nil {
		return fmt.Errorf("open candidate keys: %w", err)
	}

	signing, err := readSigning(ring, v.at.SigningKey())
	if errors.Is(err, fs.ErrNotExist) && atomicfile.Missing(v.at.CandidateCert()) {
		return nil // creating the keys was interrupted; Ensure completes it
	}
	if err != nil {
		return err
	}

	next, err := readNextSigning(ring, v.at)
	if err != nil {
		return err
	}
	client, err := v.readClient(ring)
	if err != nil {
		return err
	}

	if next != nil && next.Equal(signing) {
		// Both files hold the same key, so retireLocked was interrupted. Finish its work.
		next = nil
		err = atomicfile.Remove(v.at.NextSigningKey())
		if err != nil {
			return fmt.Errorf("read signing key: %w", err)
		}
	}

	v.ring = ring
	v.signing = signing
	v.other = next
	v.client = client
	return nil
}

// Ensure carries out the request r, and returns the node's public keys:
//   - if r.Next is set, it only prepares the next client key;
//   - if r.Certificate is set, it installs that certificate, which must match the keys;
//   - otherwise it creates the keys that are missing;
//   - if r.Signing is set, it also prepares or retires a signing key.
//
// Repeating a request changes nothing. listed is the signing key that the map lists for this node, or
// nil.
func (v *Vault) Ensure(r rpc.LocalKeysRequest, listed candmap.SigningKey) (rpc.CandidateKeys, error) {
	v.files.Lock()
	defer v.files.Unlock()
	v.mu.Lock()
	defer v.mu.Unlock()

	ctx := seal.Context{Cluster: r.Cluster, Node: r.Node, Incarnation: r.Incarnation}
	if r.Next {
		return v.nextLocked(r)
	}

	if len(r.Certificate) > 0 {
		if err := v.installLocked(ctx, r.Certificate); err != nil {
			return rpc.CandidateKeys{}, err
		}
	} else if err := v.createLocked(ctx, r.Lock); err != nil {
		return rpc.CandidateKeys{}, err
	}

	if r.Signing != nil {
		if err := v.orderLocked(r.Signing, listed); err != nil {
			return rpc.CandidateKeys{}, err
		}
	}

	return v.publicLocked(r)
}

// createLocked creates the keyring, the signing key and the client key, as far as they are missing. If
// it is interrupted by a crash, the next call creates the rest.
func (v *Vault) createLocked(ctx seal.Context, o *rpc.LockOrder) error {
	ring, err := v.ringLocked(ctx, o)
	if err != nil {
		return err
	}

	if atomicfile.Missing(v.at.SigningKey()) {
		if err := createSigning(ring, v.at.SigningKey()); err != nil {
			return err
		}
	}

	// Check for the client key even if the keyring is already open, because a crash may have happened
	// between the creation of the two keys.
	if atomicfile.Missing(v.at.CandidateKey()) {
		// Remove any existing certificate, because it belongs to a key that is gone.
		if err := atomicfile.Remove(v.at.CandidateCert()); err != nil {
			return fmt.Errorf("create candidate keys: %w", err)
		}
		if err := createClient(ring, v.at.CandidateKey()); err != nil {
			return err
		}
	}

	return v.openLocked(ctx)
}

func createSigning(ring *seal.Keyring, path string) error {
	_, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return fmt.Errorf("create signing key: %w", err)
	}
	return ring.SealFile(path, PurposeSigningKey, cluster.NewSecret(key.Seed()))
}

func createClient(ring *seal.Keyring, path string) error {
	key, err := pki.GenerateKey()
	if err != nil {
		return err
	}
	text, err := pki.EncodeKey(key)
	if err != nil {
		return err
	}
	return ring.SealFile(path, PurposeClientKey, text)
}

func readSigning(ring *seal.Keyring, path string) (ed25519.PrivateKey, error) {
	seed, err := ring.OpenFile(path, PurposeSigningKey)
	if err != nil {
		return nil, fmt.Errorf("read signing key: %w", err)
	}
	if len(seed.Reveal()) != ed25519.SeedSize {
		return nil, errors.New("read signing key: it has the wrong length")
	}
	return ed25519.NewKeyFromSeed(seed.Reveal()), nil
}

// readClient loads the candidate certificate with its private key, and completes an interrupted
// replacement of that key. It returns nil if no certificate is installed yet.
func (v *Vault) readClient(ring *seal.Keyring) (*tls.Certificate, error) {
	text, err := os.ReadFile(v.at.CandidateCert())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read candidate certificate: %w", err)
	}

	cert, err := pki.ParseCert(text)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errUnusableCert, err)
	}

	pair, next, err := v.pairFor(ring, cert)
	if err == nil && next {
		err = v.promoteNext()
	}
	if err != nil {
		return nil, err
	}

	t := pair.TLS()
	return &t, nil
}

func (v *Vault) publicLocked(r rpc.LocalKeysRequest) (rpc.CandidateKeys, error) {
	key, err := readKey(v.ring, v.at.CandidateKey())
	if err != nil {
		return rpc.CandidateKeys{}, err
	}
	csr, err := pki.NewCSR(key)
	if err != nil {
		return rpc.CandidateKeys{}, err
	}

	newest := v.newestLocked()
	proof, err := pki.ProvePossession(newest, r.Cluster, r.Node, r.Incarnation)
	if err != nil {
		return rpc.CandidateKeys{}, err
	}

	keys := rpc.CandidateKeys{CSR: csr, Signing: candmap.PublicHalf(newest), Possession: proof, Features: cluster.FeatureLevel}
	if v.client != nil {
		keys.Installed = cluster.DigestOf(v.client.Certificate[0])
	}
	return keys, nil
}

// Destroy removes all keys and all encrypted state of this candidate. The reply lists anything that
// could not be removed. Other nodes do not trust such leftovers, because the map has stopped listing
// the keys.
func (v *Vault) Destroy() rpc.KeyDestroyReply {
	v.files.Lock()
	defer v.files.Unlock()
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.destroyLocked()
}

func (v *Vault) destroyLocked() rpc.KeyDestroyReply {
	clear(v.signing)
	clear(v.other)
	v.ring = nil
	v.signing = nil
	v.other = nil
	v.client = nil
	forgotten := v.lock.Forget()

	var names []string
	for _, p := range v.at.CandidateFiles() {
		names = append(names, filepath.Base(p)) // all these files are directly in masterd's directory
	}
	removed, remains := atomicfile.Erase(v.at.MasterdDir(), names...)
	if forgotten != nil {
		remains = append(remains, forgotten)
	}
	return rpc.Destroyed(removed, remains)
}

// Certificate returns the client certificate with its key, or nil.
func (v *Vault) Certificate() *tls.Certificate {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.client
}

// Signer returns the signing key that the map lists, or nil.
func (v *Vault) Signer() ed25519.PrivateKey {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.signing
}

// Keyring returns the opened keyring, or nil.
func (v *Vault) Keyring() *seal.Keyring {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.ring
}

// GossipAfter derives the new gossip key for a cluster recovery that continues from the given map
// payloads. The result must be reproducible: the roster contains a hash of the gossip key, and may have
// to be computed again after a crash. Only the holder of this node's signing key can compute the
// result.
func (v *Vault) GossipAfter(maps [][]byte) cluster.Secret {
	m := hmac.New(sha256.New, v.Signer().Seed())
	m.Write([]byte("rolekey gossip key after a recovery\x00"))
	sum := sha256.Sum256(maps[len(maps)-1])
	m.Write(sum[:])
	return cluster.NewSecret(m.Sum(nil))
}
