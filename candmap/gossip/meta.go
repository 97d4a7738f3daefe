package gossip

import (
	"encoding/binary"
	"errors"

	"rolekey/cluster"
)

// A member's metadata consists of a format byte, the node's UUID, and the epoch and version of its map
// as big-endian numbers.
const (
	metaFormat = 1
	metaSize   = 1 + 16 + 8 + 8
)

func encodeMeta(self cluster.NodeID, at cluster.Version) []byte {
	b := make([]byte, 0, metaSize)
	b = append(b, metaFormat)
	b = append(b, self[:]...)
	b = binary.BigEndian.AppendUint64(b, at.Epoch)
	return binary.BigEndian.AppendUint64(b, at.Version)
}

// decodeMeta returns the map version in the metadata b, and checks that b belongs to the member id.
func decodeMeta(id cluster.NodeID, b []byte) (cluster.Version, error) {
	if len(b) != metaSize || b[0] != metaFormat {
		return cluster.Version{}, errors.New("decode metadata: not of format 1")
	}
	if cluster.NodeID(b[1:17]) != id {
		return cluster.Version{}, errors.New("decode metadata: it belongs to another node")
	}
	return cluster.Version{Epoch: binary.BigEndian.Uint64(b[17:]), Version: binary.BigEndian.Uint64(b[25:])}, nil
}
