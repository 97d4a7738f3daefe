package chaos

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"sync"

	"filippo.io/age"
	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/sshkeys"
)

// Key is an SSH key that somebody holds.
type Key struct {
	ID      string
	Key     string // the register to which it belongs
	Public  cluster.SSHKey
	Private ed25519.PrivateKey // nil: only the public half is known
	File    []byte             // or the private half as a file
	// Recipient is the recipient key that a person gets together with it, or nil.
	Recipient *age.X25519Identity
}

// keyring knows all SSH keys of a run by their public halves.
type keyring struct {
	mu    sync.Mutex
	known map[string]*Key
	made  int
}

// make creates a key for a person.
func (r *keyring) make(register string) *Key {
	_, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		panic(err) // the system has no random numbers
	}
	public, err := ssh.NewPublicKey(private.Public())
	if err != nil {
		panic(err) // it is of a known type
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.made++
	k := &Key{ID: fmt.Sprintf("key%d", r.made), Key: register, Public: sshkeys.KeyOf(public), Private: private}
	r.known[string(k.Public.Blob)] = k
	return k
}

// found adds the key of a node, unless it is known.
func (r *keyring) found(register string, public cluster.SSHKey, file []byte) *Key {
	r.mu.Lock()
	defer r.mu.Unlock()
	k := r.known[string(public.Blob)]
	if k == nil {
		r.made++
		k = &Key{ID: fmt.Sprintf("key%d", r.made), Key: register, Public: public, File: file}
		r.known[string(public.Blob)] = k
	}
	return k
}

// owner returns a known key, or one that belongs to nobody.
func (r *keyring) owner(blob []byte) *Key {
	r.mu.Lock()
	defer r.mu.Unlock()
	if k := r.known[string(blob)]; k != nil {
		return k
	}
	return &Key{ID: "?", Key: "?"}
}

// named returns the key with this ID, or nil.
func (r *keyring) named(id string) *Key {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, k := range r.known {
		if k.ID == id {
			return k
		}
	}
	return nil
}

// signer returns what signs with the private half.
func (k *Key) signer() (ssh.Signer, error) {
	if k.Private != nil {
		return ssh.NewSignerFromKey(k.Private)
	}
	return ssh.ParsePrivateKey(k.File)
}

// formatPublic returns the type and the public half as they stand in authorized_keys.
func (k *Key) formatPublic() string {
	return k.Public.Type + " " + base64.StdEncoding.EncodeToString(k.Public.Blob)
}

// computeFingerprint returns the fingerprint as ssh-keygen prints it.
func (k *Key) computeFingerprint() string {
	sum := sha256.Sum256(k.Public.Blob)
	return "SHA256:" + base64.RawStdEncoding.EncodeToString(sum[:])
}
