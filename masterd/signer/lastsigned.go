package signer

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"rolekey/cluster"
	"rolekey/masterd/state"
)

// lastSignedKey is the key of the record in the stable store.
var lastSignedKey = []byte("rolekey/signed")

// lastSigned is the newest map that this voter signed.
type lastSigned struct {
	Version cluster.Version `json:"version"`
	Hash    cluster.Digest  `json:"hash"`
}

// Signed returns the version of the newest map that the owner of the store has
// signed; zero if it has signed none.
func Signed(store raft.StableStore) (cluster.Version, error) {
	last, err := readLastSigned(store)
	return last.Version, err
}

// Mark records in a new store that its owner signs this map. A founded or recovered
// cluster begins with a map that no Signer has signed.
func Mark(store raft.StableStore, e state.ChainEntry) error {
	return writeLastSigned(store, lastSigned{e.Version, e.Hash})
}

func readLastSigned(store raft.StableStore) (lastSigned, error) {
	b, err := store.Get(lastSignedKey)
	switch {
	case err != nil && err.Error() == "not found": // the error of raft's stores for a missing value
		return lastSigned{}, nil
	case err != nil:
		return lastSigned{}, fmt.Errorf("read newest signed version: %w", err)
	}
	var last lastSigned
	if err := json.Unmarshal(b, &last); err != nil {
		return lastSigned{}, fmt.Errorf("read newest signed version: %w", err)
	}
	if last.Version.IsZero() || last.Hash.IsZero() {
		return lastSigned{}, errors.New("read newest signed version: it is empty")
	}
	return last, nil
}

// writeLastSigned stores the record. When it returns, the record is on disk.
func writeLastSigned(store raft.StableStore, m lastSigned) error {
	b, err := json.Marshal(m)
	if err == nil {
		err = store.Set(lastSignedKey, b)
	}
	if err != nil {
		return fmt.Errorf("remember what is signed: %w", err)
	}
	return nil
}
