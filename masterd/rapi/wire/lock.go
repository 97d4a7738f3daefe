package wire

// LockSet is the body of a request to configure autolock, which keeps the master candidates' data
// unreadable after a reboot until it is unlocked. Exactly one of On and Shared must be set.
type LockSet struct {
	On     *bool  `json:"on,omitempty"`
	Proof  string `json:"proof,omitempty"`  // decrypted code from a LockMessage, for turning autolock on
	Shared string `json:"shared,omitempty"` // the public half of the cluster's next unlock key
}

// LockProof holds encrypted challenges. By decrypting one, a person proves that they will be able to
// unlock the master candidates.
type LockProof struct {
	Messages []LockMessage `json:"messages"`
}

// LockMessage is a challenge code, encrypted to one person's public key (their recipient key).
type LockMessage struct {
	Name    string `json:"name"`
	Shared  bool   `json:"shared"`            // true if the key is the cluster's unlock key, not a person's
	Key     string `json:"key"`               // fingerprint of the recipient key
	Sealed  string `json:"sealed"`            // the encrypted code, ASCII-armored; empty if Problem is set
	Problem string `json:"problem,omitempty"` // why the key cannot be used
}
