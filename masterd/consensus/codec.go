package consensus

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"rolekey/seal"
)

// Format versions of an encoded log entry and of encoded snapshot metadata. The version is the first
// byte of a record's plaintext.
const (
	entryFormat = 1
	metaFormat  = 1
)

// maxServers limits the number of servers in a decoded configuration.
const maxServers = 1024

func appendField[T ~string | ~[]byte](b []byte, field T) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(len(field)))
	return append(b, field...)
}

// encodeEntry encodes a log entry for storage. It omits the index, which is the record's database key
// and is authenticated when the record is encrypted.
func encodeEntry(l *raft.Log) []byte {
	b := make([]byte, 0, 30+len(l.Data)+len(l.Extensions))
	b = append(b, entryFormat)
	b = binary.BigEndian.AppendUint64(b, l.Term)
	b = append(b, byte(l.Type))
	b = binary.BigEndian.AppendUint64(b, uint64(l.AppendedAt.Unix()))
	b = binary.BigEndian.AppendUint32(b, uint32(l.AppendedAt.Nanosecond()))
	b = appendField(b, l.Data)
	return appendField(b, l.Extensions)
}

// decodeEntry decodes an entry into l, which keeps references to b.
func decodeEntry(b []byte, index uint64, l *raft.Log) error {
	d := decoder{b: b}
	d.expectFormat(entryFormat)
	entry := raft.Log{Index: index, Term: d.readUint64(), Type: raft.LogType(d.readUint8())}
	seconds, nanos := int64(d.readUint64()), d.readUint32()
	entry.Data, entry.Extensions = d.readField(), d.readField()

	if nanos >= uint32(time.Second) {
		d.markFailed()
	}
	if err := d.expectEnd(); err != nil {
		return err
	}

	entry.AppendedAt = time.Unix(seconds, int64(nanos)).UTC()
	*l = entry
	return nil
}

// encodeMeta encodes the metadata of a snapshot for storage. It omits the ID, which is in the file name
// and is authenticated when the metadata is encrypted.
func encodeMeta(m *raft.SnapshotMeta) []byte {
	b := []byte{metaFormat}
	b = binary.BigEndian.AppendUint64(b, m.Index)
	b = binary.BigEndian.AppendUint64(b, m.Term)
	b = binary.BigEndian.AppendUint64(b, m.ConfigurationIndex)
	b = binary.BigEndian.AppendUint64(b, uint64(m.Size))
	b = binary.BigEndian.AppendUint32(b, uint32(len(m.Configuration.Servers)))
	for _, s := range m.Configuration.Servers {
		b = append(b, byte(s.Suffrage))
		b = appendField(b, s.ID)
		b = appendField(b, s.Address)
	}
	return b
}

func decodeMeta(b []byte, id string) (*raft.SnapshotMeta, error) {
	d := decoder{b: b}
	d.expectFormat(metaFormat)
	m := &raft.SnapshotMeta{
		Version:            raft.SnapshotVersionMax,
		ID:                 id,
		Index:              d.readUint64(),
		Term:               d.readUint64(),
		ConfigurationIndex: d.readUint64(),
		Size:               int64(d.readUint64()),
	}

	n := d.readUint32()
	if n > maxServers || m.Size < 0 {
		d.markFailed()
	}

	for i := uint32(0); i < n && d.err == nil; i++ {
		s := raft.Server{
			Suffrage: raft.ServerSuffrage(d.readUint8()),
			ID:       raft.ServerID(d.readField()),
			Address:  raft.ServerAddress(d.readField()),
		}
		if s.Suffrage > raft.Staging {
			d.markFailed()
		}
		m.Configuration.Servers = append(m.Configuration.Servers, s)
	}
	return m, d.expectEnd()
}

// decoder reads the values that encodeEntry and encodeMeta write. After the first error, its methods
// return zero values.
type decoder struct {
	b   []byte
	err error
}

func (d *decoder) markFailed() {
	if d.err == nil {
		d.err = errMalformed
	}
	d.b = nil
}

func (d *decoder) readBytes(n int) []byte {
	if n > len(d.b) {
		d.markFailed()
		return nil
	}
	taken := d.b[:n:n]
	d.b = d.b[n:]
	return taken
}

func (d *decoder) expectFormat(want byte) {
	if got := d.readUint8(); d.err == nil && got != want {
		d.err = fmt.Errorf("content format %d: %w", got, seal.ErrUnknownFormat)
		d.b = nil
	}
}

func (d *decoder) readUint8() byte {
	if b := d.readBytes(1); b != nil {
		return b[0]
	}
	return 0
}

func (d *decoder) readUint32() uint32 {
	if b := d.readBytes(4); b != nil {
		return binary.BigEndian.Uint32(b)
	}
	return 0
}

func (d *decoder) readUint64() uint64 {
	if b := d.readBytes(8); b != nil {
		return binary.BigEndian.Uint64(b)
	}
	return 0
}

// readField reads a length-prefixed byte string. It returns nil for an empty one, because raft does not
// distinguish nil from empty.
func (d *decoder) readField() []byte {
	n := d.readUint32()
	if n == 0 || uint64(n) > uint64(len(d.b)) {
		if n != 0 {
			d.markFailed()
		}
		return nil
	}
	return d.readBytes(int(n))
}

func (d *decoder) expectEnd() error {
	if len(d.b) > 0 {
		d.markFailed()
	}
	return d.err
}
