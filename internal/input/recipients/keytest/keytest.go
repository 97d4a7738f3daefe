// Package keytest provides test keys of the kinds that administrators use to receive encrypted data.
package keytest

import (
	"bytes"
	"io"
	"testing"
	"time"

	"github.com/ProtonMail/go-crypto/openpgp/armor"
	"github.com/ProtonMail/go-crypto/openpgp/packet"
	openpgp "github.com/ProtonMail/go-crypto/openpgp/v2"
)

// These public keys are well-formed, but nothing can be encrypted to them, because they are curve
// points of low order.
const (
	UselessAge = "age1qqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqq5cu47z"
	UselessSSH = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA"
)

// PGP is an OpenPGP key for tests. Like the keys that Sequoia generates, it advertises support for
// version 2 (AEAD) of the encrypted data packet.
type PGP struct {
	*openpgp.Entity
	t      testing.TB
	config packet.Config
}

// NewPGP generates an OpenPGP key of version 4 or 6 with one encryption subkey. Neither the key nor the
// subkey expires.
func NewPGP(t testing.TB, name string, version int, created time.Time) *PGP {
	t.Helper()
	k := &PGP{t: t, config: packet.Config{Algorithm: packet.PubKeyAlgoEdDSA, AEADConfig: &packet.AEADConfig{}, Time: func() time.Time { return created }}}
	if version == 6 {
		k.config.V6Keys, k.config.Algorithm = true, packet.PubKeyAlgoEd25519
	}
	var err error
	k.Entity, err = openpgp.NewEntity(name, "", name+"@example.org", &k.config)
	k.check(err)
	return k
}

func (k *PGP) check(err error) {
	k.t.Helper()
	if err != nil {
		k.t.Fatal(err)
	}
}

// AddSubkey adds an encryption subkey and returns its key ID. The subkey is valid for the duration
// life, or never expires if life is 0.
func (k *PGP) AddSubkey(created time.Time, life time.Duration) uint64 {
	k.t.Helper()
	config := k.config
	config.Time, config.KeyLifetimeSecs = func() time.Time { return created }, uint32(life.Seconds())
	k.check(k.AddEncryptionSubkey(&config))
	return k.Subkeys[len(k.Subkeys)-1].PublicKey.KeyId
}

// RevokeSubkey revokes the subkey with this ID.
func (k *PGP) RevokeSubkey(id uint64) {
	k.t.Helper()
	for i := range k.Subkeys {
		if k.Subkeys[i].PublicKey.KeyId == id {
			k.check(k.Subkeys[i].Revoke(packet.KeySuperseded, "", nil))
		}
	}
}

// Public returns the armored public key.
func (k *PGP) Public() string { return k.export(openpgp.PublicKeyType, k.Serialize) }

// Private returns the armored private key, which has no passphrase.
func (k *PGP) Private() string {
	return k.export(openpgp.PrivateKeyType, func(w io.Writer) error { return k.SerializePrivateWithoutSigning(w, nil) })
}

func (k *PGP) export(kind string, write func(io.Writer) error) string {
	k.t.Helper()
	var out bytes.Buffer
	w, err := armor.Encode(&out, kind, nil)
	k.check(err)
	k.check(write(w))
	k.check(w.Close())
	return out.String() + "\n"
}

// Decrypt returns the content of an armored message.
func (k *PGP) Decrypt(message []byte) []byte {
	k.t.Helper()
	block, err := armor.Decode(bytes.NewReader(message))
	k.check(err)
	m, err := openpgp.ReadMessage(block.Body, openpgp.EntityList{k.Entity}, nil, nil)
	k.check(err)
	plain, err := io.ReadAll(m.UnverifiedBody)
	k.check(err)
	return plain
}
