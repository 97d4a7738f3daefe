package sshfiles

import (
	"errors"
	"fmt"
	"slices"

	"rolekey/candmap"
	"rolekey/cluster"
)

// ListEarlierKeys returns the people's SSH keys from the predecessors of the given verified map. The
// argument payloads holds consecutive encoded maps, oldest first.
//
// The encoded maps need no signatures. Each map contains the hash of its predecessor, and
// ListEarlierKeys follows these hashes back from the verified map. On error, it still returns the keys
// of the maps that it has reached.
func ListEarlierKeys(own *candmap.Verified, payloads [][]byte) (keys []cluster.SSHKey, err error) {
	want, linked := own.Previous, false
	for _, payload := range slices.Backward(payloads) {
		digest := cluster.DigestOf(payload)
		linked = digest == want || digest == own.Hash
		if digest != want {
			continue // not the wanted predecessor; this map may be newer than the verified map
		}

		m, err := candmap.DecodeMap(payload)
		if err != nil {
			return keys, fmt.Errorf("read an earlier map: %w", err)
		}
		for _, p := range m.ListAllPeople() {
			keys = append(keys, p.SSH...)
		}
		want = m.Previous
	}

	if len(payloads) > 0 && !linked {
		return keys, errors.New("no hashes link the earlier maps of the request to the map of this node")
	}
	return keys, nil
}
