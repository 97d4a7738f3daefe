package rapi

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base32"
	"encoding/binary"
	"fmt"
	"net/http"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/recipients"
	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

// lockRoutes are the calls about the locks of the candidates' data.
func (a *api) lockRoutes() []route {
	return []route{
		{"PUT", "/2/lock", a.setLock, cluster.PermissionAdmin},
		{"POST", "/2/lock/proof", a.lockProof, cluster.PermissionAdmin},
	}
}

// proofLife is how many minutes a code is valid that proves a recipient key.
const proofLife = 15

// proofKey makes the codes of this process. So a code is valid for one master.
type proofKey [sha256.Size]byte

func newProofKey() (k proofKey) {
	_, _ = rand.Read(k[:]) // never fails
	return k
}

// code returns the code for a list of recipient keys and a minute.
func (k proofKey) code(to []state.Recipient, minute int64) string {
	m := hmac.New(sha256.New, k[:])
	_ = binary.Write(m, binary.BigEndian, minute)
	for _, r := range to {
		fmt.Fprintf(m, "%q %q\n", r.Name, r.Key)
	}
	text := strings.ToLower(base32.StdEncoding.EncodeToString(m.Sum(nil)[:10]))
	return text[:4] + "-" + text[4:8] + "-" + text[8:12] + "-" + text[12:]
}

// valid reports whether a code was made for these recipient keys a short while ago.
func (k proofKey) valid(code string, to []state.Recipient, now time.Time) bool {
	code = strings.ToLower(strings.TrimSpace(code))
	for age := range int64(proofLife) {
		if hmac.Equal([]byte(code), []byte(k.code(to, now.Unix()/60-age))) {
			return true
		}
	}
	return false
}

// mayLock refuses, over the network, to change who can read the disks of candidates.
func mayLock(r *http.Request) error {
	if callerOf(r).Local {
		return nil
	}
	return cluster.Errorf(cluster.CodeForbidden, "the locks of master candidates are not changed over the remote API").
		WithHint("on the master, as root: gnt-cluster modify --autolock, gnt-cluster unlock-key new")
}

// locked returns the candidates that wait to be unlocked.
func (a *api) locked() (ids []cluster.NodeID) {
	for _, n := range a.b.Nodes() {
		if n.Locked {
			ids = append(ids, n.Node)
		}
	}
	return ids
}

// lockProof returns one message for each recipient key, encrypted to it. Whoever can read
// one of them can unlock candidates.
func (a *api) lockProof(r *http.Request) (any, error) {
	if err := mayLock(r); err != nil {
		return nil, err
	}
	if err := a.b.Ready(); err != nil { // another master would not accept the code
		return nil, err
	}
	if err := a.needs(state.LevelPeople); err != nil {
		return nil, err
	}
	s, err := a.b.State()
	if err != nil {
		return nil, err
	}
	out, now := wire.LockProof{Messages: []wire.LockMessage{}}, a.now()
	plain := cluster.NewSecret([]byte(a.proof.code(s.Recipients(), now.Unix()/60) + "\n"))
	for _, to := range s.Recipients() {
		m := wire.LockMessage{Name: to.Name, Shared: to.Name == state.SharedRecipient}
		key, err := recipients.Load(to.Key, now)
		m.Key = key.Fingerprint
		var sealed []byte
		if err == nil {
			sealed, err = recipients.Encrypt([]recipients.Recipient{key}, plain)
		}
		if m.Sealed = string(sealed); err != nil {
			m.Problem = err.Error()
		}
		out.Messages = append(out.Messages, m)
	}
	return out, nil
}

// setLock queues the job that locks or unlocks the data of the candidates, or replaces the
// cluster's own unlock key.
func (a *api) setLock(r *http.Request) (any, error) {
	var body wire.LockSet
	if err := mayLock(r); err != nil {
		return nil, err
	}
	if err := decode(r, &body); err != nil {
		return nil, err
	}
	s, err := a.b.State()
	if err != nil {
		return nil, err
	}
	switch {
	case (body.On == nil) == (body.Shared == ""):
		return nil, badRequest("Please say whether to lock, or give an unlock key")
	case body.On == nil:
		key, err := recipients.Accept(body.Shared, a.now())
		if err != nil {
			return nil, badRequest(fmt.Sprintf("The unlock key cannot be used: %v", err))
		}
		return a.submit(r, state.LevelPeople, opcode.ClusterLock, "unlock key", map[string]string{"shared": key.Text})
	case *body.On && !s.Lock.On && (body.Proof != "" || !flag(r, flagDryRun)) && !a.proof.valid(body.Proof, s.Recipients(), a.now()):
		return nil, cluster.Errorf(cluster.CodeConflict, "the code proves no recipient key: it is wrong, older than %d minutes, from another master, or a recipient key was changed since", proofLife).
			WithHint("run the command again without --proof, for another message")
	}
	return a.submit(r, state.LevelPeople, opcode.ClusterLock, map[bool]string{true: "on", false: "off"}[*body.On], map[string]bool{"on": *body.On})
}
