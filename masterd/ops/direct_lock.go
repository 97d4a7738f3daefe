package ops

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base32"
	"encoding/binary"
	"fmt"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/input/recipients"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

// proofLifetimeMinutes is the lifetime, in minutes, of the code with which a user proves possession of a recipient
// key.
const proofLifetimeMinutes = 15

// ProofKey is the HMAC key for the codes that prove possession of a recipient key. Each process has its
// own key, so a code is valid only on the master that issued it.
type ProofKey [sha256.Size]byte

// NewProofKey returns a random key.
func NewProofKey() (k ProofKey) {
	_, _ = rand.Read(k[:]) // never fails
	return k
}

// makeCode derives the proof code for the given recipient keys. minute is the time in minutes since the
// Unix epoch.
func (k ProofKey) makeCode(to []state.Recipient, minute int64) string {
	m := hmac.New(sha256.New, k[:])
	_ = binary.Write(m, binary.BigEndian, minute)
	for _, r := range to {
		fmt.Fprintf(m, "%q %q\n", r.Name, r.Key)
	}
	text := strings.ToLower(base32.StdEncoding.EncodeToString(m.Sum(nil)[:10]))
	return text[:4] + "-" + text[4:8] + "-" + text[8:12] + "-" + text[12:]
}

// checkCode reports whether code was issued for the given recipient keys within the last proofLifetimeMinutes
// minutes.
func (k ProofKey) checkCode(code string, to []state.Recipient, now time.Time) bool {
	code = strings.ToLower(strings.TrimSpace(code))
	for age := range int64(proofLifetimeMinutes) {
		if hmac.Equal([]byte(code), []byte(k.makeCode(to, now.Unix()/60-age))) {
			return true
		}
	}
	return false
}

// MakeProof returns the current proof code, encrypted separately to each recipient key. By decrypting
// any one of the messages, a user proves that they could unlock the candidates.
func (k ProofKey) MakeProof(s *state.State, now time.Time) wire.LockProof {
	out := wire.LockProof{Messages: []wire.LockMessage{}}
	plain := cluster.NewSecret([]byte(k.makeCode(s.Recipients(), now.Unix()/60) + "\n"))

	for _, to := range s.Recipients() {
		m := wire.LockMessage{Name: to.Name, Shared: to.Name == state.SharedRecipient}
		key, err := recipients.Load(to.Key, now)
		m.Key = key.Fingerprint

		var sealed []byte
		if err == nil {
			sealed, err = recipients.Encrypt([]recipients.Recipient{key}, plain)
		}

		m.Sealed = string(sealed)
		if err != nil {
			m.Problem = err.Error()
		}
		out.Messages = append(out.Messages, m)
	}
	return out
}

// PlanLock validates req and returns the request for the ClusterLock job. Switching autolock on
// requires a valid code from MakeProof, which a dry run may omit. The code is not stored in the job.
func (k ProofKey) PlanLock(s *state.State, req wire.LockSet, dryRun bool, now time.Time) (LockRequest, error) {
	switch {
	case (req.On == nil) == (req.Shared == ""):
		return LockRequest{}, RefuseInput("Please say whether to lock, or give an unlock key")
	case req.On == nil:
		key, err := recipients.Accept(req.Shared, now)
		if err != nil {
			return LockRequest{}, RefuseInput("The unlock key cannot be used: %v", err)
		}
		if len(s.FindRevokedLogins(key.Fingerprint)) > 0 {
			return LockRequest{}, RefuseInput("The key %s is revoked as a login, so it cannot be the unlock key", key.Fingerprint)
		}
		return LockRequest{Shared: &key.Text}, nil
	case *req.On && !s.Lock.On && (req.Proof != "" || !dryRun) && !k.checkCode(req.Proof, s.Recipients(), now):
		return LockRequest{}, cluster.Errorf(cluster.CodeConflict,
			"the code proves no recipient key: it is wrong, older than %d minutes, "+
				"from another master, or a recipient key was changed since", proofLifetimeMinutes).
			WithHint("run the command again without --proof, for another message")
	}
	return LockRequest{On: req.On}, nil
}
