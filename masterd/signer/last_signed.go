package signer

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"rolekey/cluster"
	"rolekey/masterd/state"
)

// lastSignedKey is the key under which the lastSigned record is kept in raft's stable store.
var lastSignedKey = []byte("rolekey/signed")

// lastSigned identifies the newest map that this voter has signed.
type lastSigned struct {
	Version cluster.Version `json:"version"`
	Hash    cluster.Digest  `json:"hash"`
}

// Signed reads from the store the version of the newest map that this voter has signed. It returns the
// zero version if the voter has not signed any map.
func Signed(store raft.StableStore) (cluster.Version, error) {
	last, err := readLastSigned(store)
	return last.Version, err
}

// RecordSigned records in a new store that this voter has signed the map e. It is needed because the first map
// of a new or recovered cluster is signed without using a Signer.
func RecordSigned(store raft.StableStore, e state.ChainEntry) error {
	return writeLastSigned(store, lastSigned{e.Version, e.Hash})
}

func readLastSigned(store raft.StableStore) (lastSigned, error) {
	b, err := store.Get(lastSignedKey)
	switch {
	case err != nil && err.Error() == "not found": // raft's stores return this error for a missing key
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
