package keyhistory

import (
	"errors"
	"fmt"
	"slices"

	"rolekey/candmap"
	"rolekey/cluster"
)

// ListEarlierKeys returns the people's SSH keys that are listed in maps older than the verified map
// own. payloads holds consecutive encoded maps, oldest first. They need no signatures, because a map is
// used only if the chain of Previous hashes leads from own back to it. On error, keys still holds the
// keys of the maps that were linked in this way.
func ListEarlierKeys(own *candmap.Verified, payloads [][]byte) (keys []cluster.SSHKey, err error) {
	want, linked := own.Previous, false
	for _, payload := range slices.Backward(payloads) {
		digest := cluster.DigestOf(payload)
		linked = digest == want || digest == own.Hash
		if digest != want {
			continue // not the next link of the chain; this map may be newer than own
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
