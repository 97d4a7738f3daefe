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

// The recovery keys must never sign two different maps with the same version. Each map is therefore
// saved to disk before it is returned for signing. A later request gets either the identical map or a
// map with a higher version.

// computeFunc computes the recovered state. The parameters issued and version are the issue time
// and the minimum version number of that state's map. The function must be deterministic: the same
// arguments and the same source data give the same result.
type computeFunc func(issued time.Time, version uint64) (*state.State, error)

// offer computes the recovered state, whose map the recovery keys must then sign. If a different map
// was already offered for the same epoch, the new map gets a higher version. Unless dry is true, offer
// saves the map to disk.
func (r *Recovery) offer(compute computeFunc, dry bool) (*state.State, error) {
	next, err := compute(r.Now(), 0)
	if err != nil {
		return nil, err
	}

	noted, err := r.readOfferedMap()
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
	return next, r.writeOfferedMap(next.Head().Payload)
}

// offered recomputes the recovered state for the map that was last handed out for signing. It returns
// errChanged if the given payload or the recomputed map differs from the map that was handed out.
func (r *Recovery) offered(compute computeFunc, payload []byte) (*state.State, error) {
	noted, err := r.readOfferedMap()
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

// offeredCA is a new cluster CA that was generated for a recovery. The field after is the hash of the
// map that the recovery starts from. The CA is kept only in memory. If masterd restarts, the next map
// offered for signing has a different CA and a higher version.
type offeredCA struct {
	state.NextCA
	after cluster.Digest
}

// offerCA generates a new cluster CA for the recovery if the CA in the state s has been replaced,
// according to the given map and roster. Otherwise it returns nil. Repeated calls for the same map
// return the same CA.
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

// errChanged reports that the signed map differs from the map that the recovery would produce, so the
// user must sign again.
var errChanged = cluster.Errorf(cluster.CodeConflict, "the signed map is not the one that this node would recover with now").
	WithHint("run the command again")

// offeredMap holds the map that was last offered to the recovery keys for signing, as saved on disk.
type offeredMap struct {
	*candmap.Map
	hash cluster.Digest
}

func (r *Recovery) readOfferedMap() (*offeredMap, error) {
	payload, err := readIfThere(r.Paths.RecoveryNote())
	if err != nil || payload == nil {
		return nil, err
	}
	m, err := candmap.DecodeMap(payload)
	if err != nil {
		return nil, fmt.Errorf("read the map that was offered for signing: %w", err)
	}
	return &offeredMap{m, cluster.DigestOf(payload)}, nil
}

func (r *Recovery) writeOfferedMap(payload []byte) error {
	return atomicfile.Write(r.Paths.RecoveryNote(), payload, atomicfile.Durable(0o600))
}
