package rpc

// LockRequest asks a candidate whether its keyring follows the replicated state. The answer
// comes when it follows at least this generation, or with the reason why it does not.
type LockRequest struct {
	Generation uint64 `json:"generation"`
	On         bool   `json:"on"`
}

// LockReply says how the keyring of a candidate is locked.
type LockReply struct {
	Generation uint64   `json:"generation"`
	On         bool     `json:"on"`
	Recipients []string `json:"recipients"` // names of those who can unlock it
	TPM        TPMState `json:"tpm,omitzero"`
}

// TPMState says whether a candidate unlocks itself after a reboot. It is zero for one that is not
// enrolled.
type TPMState struct {
	Status  TPMStatus `json:"status"`
	Problem string    `json:"problem,omitempty"`
}

// TPMStatus is the result of a trial decryption of a candidate's credential.
type TPMStatus string

// The results of a trial decryption.
const (
	TPMUnlocks  TPMStatus = "unlocks"
	TPMStale    TPMStatus = "stale"     // the credential does not yield the lock key
	TPMNoHelper TPMStatus = "no_helper" // there is a credential, but nothing decrypts it
	TPMUnknown  TPMStatus = "unknown"   // without a Problem: the TPM is still working
)

// Broken reports whether the candidate is enrolled, but would stay locked after a reboot.
func (s TPMState) Broken() bool { return s.Status == TPMStale || s.Status == TPMNoHelper }

// LockOrder says how a candidate locks its keyring.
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

// LocalEnrollTPM is the path at which masterd seals its lock key with the TPM: POST. GET only
// checks that it has a lock key. Neither has a body.
const LocalEnrollTPM = "/local/v1/enroll-tpm"

// SealedLockKeys are encrypted copies of the key that unlocks a candidate.
type SealedLockKeys struct {
	Copies [][]byte `json:"copies"` // armored files
}

// UnlockRequest brings the key of this candidate.
type UnlockRequest struct {
	Key []byte `json:"key"` // as text
}

// UnlockReply says whether the candidate was locked.
type UnlockReply struct {
	// Unlocked is false if the key is correct, but the candidate was already unlocked.
	Unlocked bool `json:"unlocked"`
}
