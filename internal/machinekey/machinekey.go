// Package machinekey proves that a machine has the private half of a key that root's ssh offers by
// default. The machine signs a claim that names it. That needs no challenge, because a machine that
// could sign once may have a copy of the key.
package machinekey

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
)

// maxFile is more than the largest private key that ssh accepts.
const maxFile = 64 << 10

// ListDefaultFiles returns the names of the keys in ~/.ssh that ssh uses without a security token.
func ListDefaultFiles() []string { return []string{"id_rsa", "id_ecdsa", "id_dsa", "id_ed25519"} }

// FormatClaim returns what a node of a cluster signs. It is useless for a login: what a login signs
// begins with the length of a session ID, and these first four bytes are far too large for that.
func FormatClaim(id cluster.UUID, node cluster.NodeID) []byte {
	return fmt.Appendf(nil, "rolekey machine key of a member 1\x00%s\x00%s", id, node)
}

// ReadFile reads a key file through links, as ssh does. It returns nil if the path leads to no
// regular file. The caller must clear the result.
func ReadFile(path string) ([]byte, error) {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) || errors.Is(err, syscall.ELOOP) || err == nil && !info.Mode().IsRegular() {
		return nil, nil
	}
	target, err := filepath.EvalSymlinks(path)
	if err != nil {
		return nil, err
	}
	return atomicfile.ReadPlain(target, maxFile)
}

// Sign signs a claim with the private key in a file's text, and returns the signature in the wire
// format of SSH. A key with a passphrase yields none. public is nil if the text does not show a key.
func Sign(text, claim []byte) (public ssh.PublicKey, signature []byte) {
	signer, err := ssh.ParsePrivateKey(text)
	if locked, ok := errors.AsType[*ssh.PassphraseMissingError](err); ok {
		return locked.PublicKey, nil
	} else if err != nil {
		return nil, nil
	}
	public = signer.PublicKey()
	algorithm := public.Type()
	if algorithm == ssh.KeyAlgoRSA {
		algorithm = ssh.KeyAlgoRSASHA256
	}
	if s, ok := signer.(ssh.AlgorithmSigner); ok {
		if signed, err := s.SignWithAlgorithm(rand.Reader, claim, algorithm); err == nil {
			return public, ssh.Marshal(signed)
		}
	}
	return public, nil
}

// Verify reports whether a key has signed a claim.
func Verify(key cluster.SSHKey, claim, signature []byte) bool {
	var signed ssh.Signature
	public, err := ssh.ParsePublicKey(key.Blob)
	return err == nil && ssh.Unmarshal(signature, &signed) == nil && public.Verify(claim, &signed) == nil
}
