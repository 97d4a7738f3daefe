package rpc

import (
	"strings"

	"rolekey/candmap"
	"rolekey/cluster"
)

// KeyCreateRequest asks a node to generate the keys that a master candidate needs, and to install
// Certificate if it is set. The request is idempotent.
type KeyCreateRequest struct {
	Incarnation uint64 `json:"incarnation"`
	Certificate []byte `json:"certificate"` // client certificate in DER; empty if not issued yet

	// SSHSetup specifies whether the cluster manages SSH, in which case the node needs an SSH key.
	SSHSetup bool `json:"ssh_setup"`

	// SSHKey specifies which SSH key the node must have. It is nil if the node needs none.
	SSHKey *SSHKeyOrder `json:"ssh_key,omitempty"`

	// Signing specifies which key the node uses to sign maps. If it is nil, the node keeps its
	// existing key, or creates its first one.
	Signing *SigningOrder `json:"signing,omitempty"`

	// Lock specifies how to lock the keyring if the node has to create one. It is nil if autolock is
	// off, and the keyring is then not locked.
	Lock *LockOrder `json:"lock,omitempty"`
}

// SigningOrder tells a candidate how to rotate the key with which it signs maps. During a rotation the
// node has two keys: the one that the map lists, and its successor.
type SigningOrder struct {
	// Avoid lists the keys that are being replaced. If the node's newest key is one of them, the node
	// generates a new key and returns that.
	Avoid []candmap.SigningKey `json:"avoid,omitempty"`

	// Keep is the signing key that the master's map lists for the node. If the node's own map lists it
	// too, the node destroys its previous key.
	Keep candmap.SigningKey `json:"keep,omitempty"`
}

// SSHKeyOrder specifies the SSH key that a node must have. An existing key is sufficient if it matches
// SSHKeySpec and is not in Avoid.
type SSHKeyOrder struct {
	cluster.SSHKeySpec
	Storage cluster.SSHKeyStorage `json:"storage"`
	Avoid   []cluster.SSHKey      `json:"avoid,omitempty"` // keys that are being replaced

	// Shared, if set, is the cluster's shared SSH key, which the node must use instead of a key of its
	// own. A node that lacks the private key replies with CandidateKeys.Recipient, and the next request
	// brings the encrypted private key in Sealed.
	Shared *cluster.SSHKey `json:"shared,omitempty"`
	Sealed *SealedKey      `json:"sealed,omitempty"`
}

// SealedKey is a private key encrypted with HPKE (RFC 9180). Only the node that generated the recipient
// key can decrypt it, and only until that node's daemon restarts.
type SealedKey struct {
	// Recipient is the public key that the node sent in CandidateKeys.Recipient.
	Recipient []byte `json:"recipient"`
	Sealed    []byte `json:"sealed"` // encapsulated key and ciphertext
}

// CandidateKeys holds the public keys of a master candidate.
type CandidateKeys struct {
	CSR        []byte             `json:"csr"`        // signing request for the client certificate (PKCS#10, DER)
	Signing    candmap.SigningKey `json:"signing"`    // Ed25519 key that verifies the node's map signatures
	Possession []byte             `json:"possession"` // proof of holding the private signing key (pki.ProvePossession)
	SSH        []cluster.SSHKey   `json:"ssh"`        // root's SSH key; empty with --no-ssh-setup

	// Recipient is set if the node lacks the cluster's shared SSH key. It is the public key to which
	// the master must encrypt the shared key.
	Recipient []byte `json:"recipient,omitempty"`

	// Installed identifies the installed client certificate. It is zero if there is none.
	Installed cluster.Digest `json:"installed"`
	Features  int            `json:"features,omitempty"` // highest feature level that masterd supports; 0 means 1
}

// KeyDestroyReply lists the files that were removed and those that could not be.
type KeyDestroyReply struct {
	Removed  []string `json:"removed"`
	Problems []string `json:"problems"`
}

// Destroyed builds a KeyDestroyReply from the names of the removed files and the errors for the files
// that remain.
func Destroyed(removed []string, remains []error) KeyDestroyReply {
	reply := KeyDestroyReply{Removed: removed}
	for _, err := range remains {
		reply.Problems = append(reply.Problems, strings.ReplaceAll(err.Error(), "\n", "; "))
	}
	return reply
}
