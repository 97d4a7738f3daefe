package recovery

import (
	"fmt"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/masterd/state"
	"rolekey/pki"
)

// The recovery keys must never sign two different payloads for one version. So a map
// is written to disk before it is returned for signing, and a later request gets the
// same payload, or one with a higher version.

// computeFunc computes the next state. Its map carries that time, and at least that
// version. With equal arguments the result is the same, as long as what it was
// computed from is.
type computeFunc func(issued time.Time, version uint64) (*state.State, error)

// offer returns the state whose map the recovery keys are to sign.
func (r *Recovery) offer(compute computeFunc, dry bool) (*state.State, error) {
	next, err := compute(r.Now(), 0)
	if err != nil {
		return nil, err
	}
	noted, err := r.readNote()
	if err != nil {
		return nil, err
	}
	if noted != nil && noted.Epoch == next.HeadMap().Epoch && noted.Cluster == next.Cluster.UUID {
		again, err := compute(noted.Issued, noted.Version)
		if err == nil && again.Head().Hash != noted.hash {
			again, err = compute(r.Now(), noted.Version+1)
		}
		if err != nil {
			return nil, err
		}
		next = again
	}
	if dry {
		return next, nil
	}
	return next, r.writeNote(next.Head().Payload)
}

// offered computes the state that belongs to the payload, which must be the one that
// was offered last.
func (r *Recovery) offered(compute computeFunc, payload []byte) (*state.State, error) {
	noted, err := r.readNote()
	if err != nil {
		return nil, err
	}
	if noted == nil || noted.hash != cluster.DigestOf(payload) {
		return nil, errChanged
	}
	next, err := compute(noted.Issued, noted.Version)
	if err == nil && next.Head().Hash != noted.hash {
		err = errChanged
	}
	return next, err
}

// offeredCA is the CA for a recovery from one map. It is only in memory, so after a restart the
// next offer has another one, and a higher version.
type offeredCA struct {
	state.NextCA
	after cluster.Digest
}

// offerCA returns a new CA if that of the state was replaced before the newest map, or else nil.
func (r *Recovery) offerCA(s *state.State, newest *candmap.Verified, roster *candmap.Roster, now time.Time) (*state.NextCA, error) {
	if !s.IsCAReplaced(newest, roster) {
		return nil, nil
	}
	if made := r.newCA.Load(); made != nil && made.after == newest.Hash {
		return &made.NextCA, nil
	}
	set := roster.Settings()
	ca, err := pki.NewNextCA(s.Cluster.UUID, set.Name, now, set.CA[0])
	if err != nil {
		return nil, err
	}
	key, err := ca.MarshalKey()
	if err != nil {
		return nil, err
	}
	made := &offeredCA{state.NextCA{Cert: ca.Cert.Raw, Key: key}, newest.Hash}
	r.newCA.Store(made)
	return &made.NextCA, nil
}

// errChanged asks for another signature.
var errChanged = cluster.Errorf(cluster.CodeConflict, "the signed map is not the one that this node would recover with now").
	WithHint("run the command again")

// note is the map that was offered last.
type note struct {
	*candmap.Map
	hash cluster.Digest
}

func (r *Recovery) readNote() (*note, error) {
	payload, err := readIfThere(r.Paths.RecoveryNote())
	if err != nil || payload == nil {
		return nil, err
	}
	m, err := candmap.DecodeMap(payload)
	if err != nil {
		return nil, fmt.Errorf("read the map that was offered for signing: %w", err)
	}
	return &note{m, cluster.DigestOf(payload)}, nil
}

func (r *Recovery) writeNote(payload []byte) error {
	return atomicfile.Write(r.Paths.RecoveryNote(), payload, atomicfile.Durable(0o600))
}
