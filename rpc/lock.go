package rpc

// LockRequest asks a candidate to confirm that its keyring matches the cluster's autolock setting. The
// candidate replies once it has applied at least the given Generation of that setting. Otherwise it
// returns an error with the reason.
type LockRequest struct {
	Generation uint64 `json:"generation"`
	On         bool   `json:"on"`
}

// LockReply says how the keyring of a candidate is locked.
type LockReply struct {
	Generation uint64   `json:"generation"`
	On         bool     `json:"on"`
	Recipients []string `json:"recipients"` // names of the people who can unlock the keyring
	TPM        TPMState `json:"tpm,omitzero"`
}

// TPMState reports whether a candidate can unlock its keyring with its TPM after a reboot. It is zero
// if TPM unlocking is not set up on the candidate.
type TPMState struct {
	Status  TPMStatus `json:"status"`
	Problem string    `json:"problem,omitempty"`
}

// TPMStatus is the result of testing whether a candidate can unlock its keyring with the TPM. The
// keyring's lock key is stored in a TPM-sealed credential, and the test tries to decrypt that
// credential.
type TPMStatus string

// The values of TPMStatus.
const (
	TPMUnlocks  TPMStatus = "unlocks"
	TPMStale    TPMStatus = "stale"     // the sealed credential does not yield the keyring's current lock key
	TPMNoHelper TPMStatus = "no_helper" // a sealed credential exists, but no helper is available to decrypt it
	TPMUnknown  TPMStatus = "unknown"   // no result; if Problem is empty, the decryption is still in progress
)

// Broken reports whether TPM unlocking is set up on the candidate, but would fail after a reboot.
func (s TPMState) Broken() bool { return s.Status == TPMStale || s.Status == TPMNoHelper }

// LockOrder tells a candidate whether to lock its keyring, and who must be able to unlock it.
type LockOrder struct {
	On bool `json:"on"`
	// Generation changes when the candidate must replace its lock key.
	Generation uint64          `json:"generation"`
	Recipients []LockRecipient `json:"recipients"`
}

// LockRecipient is somebody who can unlock the candidates.
type LockRecipient struct {
	Name string `json:"name"`
	Key  string `json:"key"` // an age, ssh or OpenPGP public key
}

// LocalUnlock is the path at which masterd is unlocked: GET ?name=NAME -> SealedLockKeys,
// POST UnlockRequest -> UnlockReply.
const LocalUnlock = "/local/v1/unlock"

// LocalEnrollTPM is the path for setting up TPM unlocking. POST makes masterd seal its keyring's lock
// key with the TPM. GET only checks that masterd has a lock key. Neither has a body.
const LocalEnrollTPM = "/local/v1/enroll-tpm"

// SealedLockKeys are encrypted copies of the key that unlocks a candidate.
type SealedLockKeys struct {
	Copies [][]byte `json:"copies"` // each copy is an ASCII-armored encrypted file
	// People are the names of all who can unlock the candidate.
	People []string `json:"people,omitempty"`
}

// UnlockRequest carries the decrypted key that unlocks this candidate's keyring.
type UnlockRequest struct {
	Key []byte `json:"key"` // the lock key in its text encoding
}

// UnlockReply reports whether the UnlockRequest has unlocked the candidate.
type UnlockReply struct {
	// Unlocked is false if the key is correct, but the candidate was already unlocked.
	Unlocked bool `json:"unlocked"`
}
