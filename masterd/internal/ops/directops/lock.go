package directops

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
	"rolekey/masterd/internal/ops"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

// proofLife is how many minutes a code is valid that proves a recipient key.
const proofLife = 15

// ProofKey makes the codes of this process. So a code is valid for one master.
type ProofKey [sha256.Size]byte

// NewProofKey returns a random key.
func NewProofKey() (k ProofKey) {
	_, _ = rand.Read(k[:]) // never fails
	return k
}

// makeCode returns the code for a list of recipient keys and a minute.
func (k ProofKey) makeCode(to []state.Recipient, minute int64) string {
	m := hmac.New(sha256.New, k[:])
	_ = binary.Write(m, binary.BigEndian, minute)
	for _, r := range to {
		fmt.Fprintf(m, "%q %q\n", r.Name, r.Key)
	}
	text := strings.ToLower(base32.StdEncoding.EncodeToString(m.Sum(nil)[:10]))
	return text[:4] + "-" + text[4:8] + "-" + text[8:12] + "-" + text[12:]
}

// checkCode reports whether a code was made for these recipient keys a short while ago.
func (k ProofKey) checkCode(code string, to []state.Recipient, now time.Time) bool {
	code = strings.ToLower(strings.TrimSpace(code))
	for age := range int64(proofLife) {
		if hmac.Equal([]byte(code), []byte(k.makeCode(to, now.Unix()/60-age))) {
			return true
		}
	}
	return false
}

// MakeProof returns one message for each recipient key, encrypted to it. Whoever can read one of
// them can unlock candidates.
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

// PlanLock returns the request of the job. Locking needs the code of a proof, which stays out of
// the job; a dry run may leave it out.
func (k ProofKey) PlanLock(s *state.State, req wire.LockSet, dryRun bool, now time.Time) (ops.LockRequest, error) {
	switch {
	case (req.On == nil) == (req.Shared == ""):
		return ops.LockRequest{}, ops.RefuseInput("Please say whether to lock, or give an unlock key")
	case req.On == nil:
		key, err := recipients.Accept(req.Shared, now)
		if err != nil {
			return ops.LockRequest{}, ops.RefuseInput("The unlock key cannot be used: %v", err)
		}
		return ops.LockRequest{Shared: &key.Text}, nil
	case *req.On && !s.Lock.On && (req.Proof != "" || !dryRun) && !k.checkCode(req.Proof, s.Recipients(), now):
		return ops.LockRequest{}, cluster.Errorf(cluster.CodeConflict,
			"the code proves no recipient key: it is wrong, older than %d minutes, "+
				"from another master, or a recipient key was changed since", proofLife).
			WithHint("run the command again without --proof, for another message")
	}
	return ops.LockRequest{On: req.On}, nil
}
