package seal

import (
	"encoding/binary"
	"errors"

	"rolekey/cluster"
)

// Context identifies the node that owns a keyring. It is part of the associated data of every encrypted
// record, so data from another node, another cluster or an earlier incarnation of this node fails to
// decrypt even with the same keys.
type Context struct {
	Cluster     cluster.UUID
	Node        cluster.NodeID
	Incarnation uint64
}

// label is the first field of the AEAD associated data. It provides domain separation from any other
// use of the same keys.
const label = "rolekey sealed data"

func (c Context) check() error {
	if c.Cluster.IsZero() || c.Node.IsZero() {
		return errors.New("seal context: cluster and node must be set")
	}
	return nil
}

// associated returns the associated data that binds a record or stream to its header, node, purpose and
// index. Each field is prefixed with its length, so that different inputs never have the same encoding.
func (c Context) associated(h header, purpose string, index uint64) []byte {
	const fixed = len(label) + headerSize + 2*16 + 2*8 + 7*4
	b := make([]byte, 0, fixed+len(purpose))
	b = appendField(b, label)
	b = appendField(b, h[:])
	b = appendField(b, c.Cluster[:])
	b = appendField(b, c.Node[:])
	b = appendField(b, binary.BigEndian.AppendUint64(nil, c.Incarnation))
	b = appendField(b, purpose)
	return appendField(b, binary.BigEndian.AppendUint64(nil, index))
}

func appendField[T string | []byte](b []byte, field T) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(len(field)))
	return append(b, field...)
}
