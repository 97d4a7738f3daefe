package sshkeys

import (
	"crypto/rsa"
	"fmt"
	"math/big"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
)

// MakePlaceholder returns a key that stands for all keys of spec's type and size when sshd's settings are
// judged. It cannot be used to log in. Only an RSA key has a Blob, because only its size does not follow
// from the Type.
func MakePlaceholder(spec cluster.SSHKeySpec) cluster.SSHKey {
	switch spec.Type {
	case "ecdsa":
		return cluster.SSHKey{Type: fmt.Sprintf("ecdsa-sha2-nistp%d", spec.Bits)}
	case "rsa":
		modulus := new(big.Int).SetBit(big.NewInt(1), max(spec.Bits, cluster.MinRSABits)-1, 1)
		key, _ := ssh.NewPublicKey(&rsa.PublicKey{N: modulus, E: 65537}) // fails only for other types
		return KeyOf(key)
	}
	return cluster.SSHKey{Type: ssh.KeyAlgoED25519}
}
