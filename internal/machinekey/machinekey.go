// Package machinekey proves that a machine has the private half of a key that root's ssh offers by
// default. The machine signs a claim that names it. That needs no challenge, because a machine that
// could sign once may have a copy of the key.
package machinekey

import (
	"bytes"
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
	"rolekey/internal/sshparse"
)

// maxFile is more than the largest private key that ssh accepts.
const maxFile = 64 << 10

// PostQuantumFile is a default key from OpenSSH 10.6 on.
const PostQuantumFile = "id_mldsa44_ed25519"

// algorithms has the signature algorithm for each key type that all releases can verify. Older
// masters ignore a claim of another type, and would conclude that the machine has no key.
var algorithms = map[string]string{
	ssh.KeyAlgoRSA:      ssh.KeyAlgoRSASHA256,
	ssh.KeyAlgoECDSA256: ssh.KeyAlgoECDSA256,
	ssh.KeyAlgoECDSA384: ssh.KeyAlgoECDSA384,
	ssh.KeyAlgoECDSA521: ssh.KeyAlgoECDSA521,
	ssh.KeyAlgoED25519:  ssh.KeyAlgoED25519,
}

// errUnproved replaces the parser's errors, which may quote the file.
var errUnproved = errors.New("the key is damaged, or of a type with which Rolekey cannot sign")

// ListDefaultFiles returns the names of the keys in ~/.ssh that ssh uses without a security token.
func ListDefaultFiles() []string {
	return []string{"id_rsa", "id_ecdsa", "id_dsa", "id_ed25519", PostQuantumFile}
}

// FormatClaim returns what a node of a cluster signs. It is useless for a login: what a login signs
// begins with the length of a session ID, and these first four bytes are far too large for that.
func FormatClaim(id cluster.UUID, node cluster.NodeID) []byte {
	return fmt.Appendf(nil, "rolekey machine key of a member 1\x00%s\x00%s", id, node)
}

// ReadFile reads a key file through links, as ssh does. It returns nil if the path leads to no
// regular file. The caller must clear the result.
func ReadFile(path string) ([]byte, error) {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) || errors.Is(err, syscall.ELOOP) || (err == nil && !info.Mode().IsRegular()) {
		return nil, nil
	}
	target, err := filepath.EvalSymlinks(path)
	if err != nil {
		return nil, err
	}
	return atomicfile.ReadPlain(target, maxFile)
}

// Sign signs a claim with the private key in a file's text, and returns the signature in the wire
// format of SSH. An empty text or a key with a passphrase yields neither a signature nor an error.
// After an error, ssh may still be able to use the key. public is nil if the text does not show a key.
func Sign(text, claim []byte) (public ssh.PublicKey, signature []byte, err error) {
	public, hasPassphrase := sshparse.InspectPrivateKey(text)
	if hasPassphrase || len(bytes.TrimSpace(text)) == 0 {
		return public, nil, nil
	}

	parsed, err := ssh.ParsePrivateKey(text)
	signer, ok := parsed.(ssh.AlgorithmSigner)
	if err != nil || !ok || algorithms[signer.PublicKey().Type()] == "" {
		return public, nil, errUnproved
	}

	public = signer.PublicKey()
	signed, err := signer.SignWithAlgorithm(rand.Reader, claim, algorithms[public.Type()])
	if err != nil {
		return public, nil, errUnproved
	}
	return public, ssh.Marshal(signed), nil
}

// Verify reports whether a key has signed a claim.
func Verify(key cluster.SSHKey, claim, signature []byte) bool {
	var signed ssh.Signature
	public, err := ssh.ParsePublicKey(key.Blob)
	return err == nil && ssh.Unmarshal(signature, &signed) == nil && public.Verify(claim, &signed) == nil
}
