package sshprobe

import "golang.org/x/crypto/ssh"

// listAlgorithms returns all signature algorithms with which a key of the given type can log in, in the
// order in which ssh(1) prefers them.
func listAlgorithms(keyType string) []string {
	switch keyType {
	case ssh.KeyAlgoRSA:
		return []string{ssh.KeyAlgoRSASHA512, ssh.KeyAlgoRSASHA256, ssh.KeyAlgoRSA}
	case ssh.KeyAlgoSKECDSA256:
		return []string{keyType, "webauthn-" + keyType}
	}
	return []string{keyType}
}

// preferSHA512 returns the signers for a login with the given keys. An RSA key is first offered as by
// ssh(1), with the best algorithm that sshd announces. It is offered again with SHA-256 after all other
// keys, because an older sshd announces SHA-512 even when configured to refuse it.
func preferSHA512(keys []ssh.Signer) []ssh.Signer {
	var first, second []ssh.Signer
	for _, k := range keys {
		if a, ok := k.(ssh.AlgorithmSigner); ok {
			if best, err := ssh.NewSignerWithAlgorithms(a, listAlgorithms(ssh.KeyAlgoRSA)); err == nil { // fails for keys other than RSA
				k = best
				second = append(second, fixedAlgorithm{a, ssh.KeyAlgoRSASHA256})
			}
		}
		first = append(first, k)
	}
	return append(first, second...)
}

// fixedAlgorithm is a signer that the ssh library offers with one given algorithm, whether or not sshd
// announces it. The announcement cannot be trusted: it disregards Match blocks, and that of an older
// sshd disregards the whole configuration.
type fixedAlgorithm struct {
	ssh.AlgorithmSigner
	algorithm string
}

// PublicKey implements ssh.Signer. The key has the algorithm as its type, because the library falls back
// on the type if sshd announces no algorithm for a key.
func (f fixedAlgorithm) PublicKey() ssh.PublicKey {
	return retypedKey{f.AlgorithmSigner.PublicKey(), f.algorithm}
}

// Algorithms implements ssh.MultiAlgorithmSigner.
func (f fixedAlgorithm) Algorithms() []string { return []string{f.algorithm} }

// retypedKey is a public key whose Type method returns another name. Its wire format is unchanged.
type retypedKey struct {
	ssh.PublicKey
	name string
}

func (k retypedKey) Type() string { return k.name }
