package sshprobe

import (
	"crypto/rand"
	"crypto/rsa"
	"errors"
	"io"
	"math/big"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/sshkeys"
)

// NewBaitOf returns a new throwaway key of the type and size in spec. Choose a type that sshd accepts:
// it refuses other types without looking the key up, so such a refusal would prove nothing.
func NewBaitOf(spec cluster.SSHKeySpec) (*Bait, error) {
	if spec.Type == "rsa" {
		return newRSABait(spec.Bits)
	}
	private, _, err := sshkeys.Generate(spec, "")
	if err != nil {
		return nil, err
	}
	signer, err := sshkeys.ParsePrivate(private)
	if err != nil {
		return nil, err
	}
	return &Bait{Signer: signer}, nil
}

// newBaitLike returns a new throwaway key of the same type and size as keys[0], or an Ed25519 key if
// that is not possible.
func newBaitLike(keys []ssh.Signer) (*Bait, error) {
	if len(keys) > 0 {
		if spec, err := sshkeys.SpecOf(sshkeys.KeyOf(keys[0].PublicKey())); err == nil {
			return NewBaitOf(spec)
		}
	}
	return NewBait()
}

// newRSABait returns a throwaway RSA public key that cannot sign. Its modulus is just a random odd
// number, because generating a real key takes up to a minute. That is enough, since sshd accepts or
// refuses a key before it asks for a signature.
func newRSABait(bits int) (*Bait, error) {
	n, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), uint(bits)))
	if err != nil {
		return nil, err
	}
	key, err := ssh.NewPublicKey(&rsa.PublicKey{N: n.SetBit(n, bits-1, 1).SetBit(n, 0, 1), E: 65537})
	if err != nil {
		return nil, err
	}
	return &Bait{Signer: publicHalf{key}}, nil
}

// publicHalf is an ssh.Signer that has only a public key. Its Sign method always fails.
type publicHalf struct{ key ssh.PublicKey }

func (p publicHalf) PublicKey() ssh.PublicKey { return p.key }

func (publicHalf) Sign(io.Reader, []byte) (*ssh.Signature, error) {
	return nil, errors.New("sshd accepts a key that nobody has")
}

// Algorithms implements ssh.MultiAlgorithmSigner. Like ssh(1), the library offers an RSA key with the
// first of them that sshd announces.
func (b *Bait) Algorithms() []string { return listAlgorithms(b.Signer.PublicKey().Type()) }

// SignWithAlgorithm implements ssh.AlgorithmSigner.
func (b *Bait) SignWithAlgorithm(random io.Reader, data []byte, _ string) (*ssh.Signature, error) {
	return b.Sign(random, data) // every key type for which a Bait can sign has only one algorithm
}
