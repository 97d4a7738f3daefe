package keyhistory

import (
	"errors"
	"fmt"
	"slices"

	"rolekey/candmap"
	"rolekey/cluster"
)

// ListEarlierKeys returns the keys that earlier maps list for people. payloads are consecutive maps,
// oldest first. Only those count that hashes link to the verified map own, so they need no
// signatures. With an error the result has the keys of the maps that are linked.
func ListEarlierKeys(own *candmap.Verified, payloads [][]byte) (keys []cluster.SSHKey, err error) {
	want, linked := own.Previous, false
	for _, payload := range slices.Backward(payloads) {
		digest := cluster.DigestOf(payload)
		linked = digest == want || digest == own.Hash
		if digest != want {
			continue // it may be newer than own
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
