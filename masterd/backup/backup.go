// Package backup reads and writes the file format of cluster backups. A backup contains the replicated
// state and the signed maps, and is encrypted with age. See masterd/backup/README.rst.
//
// The functions of this package may be called concurrently. They hold the whole state in memory, as
// masterd does.
package backup

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/masterd/state"
)

const (
	magic  = "RKBACKUP\x00"
	format = 1
)

// Size limits, in bytes, of the encoded header and the encoded maps in a backup.
const (
	maxHeader = 64 << 10
	maxMaps   = 64 << 20
)

// Header is the metadata at the start of a backup. It identifies the cluster, the node that wrote the
// backup, and how recent the contents are.
type Header struct {
	Cluster      cluster.UUID    `json:"cluster"`
	Name         cluster.Name    `json:"name"`
	Created      time.Time       `json:"created"`
	Node         cluster.Name    `json:"node"`
	Index        uint64          `json:"index"` // last raft log index applied to the state
	Term         uint64          `json:"term"`
	Version      cluster.Version `json:"version"` // version of the newest signed map
	Hash         cluster.Digest  `json:"hash"`
	Nodes        int             `json:"nodes"`
	FeatureLevel int             `json:"feature_level"`
	Software     string          `json:"software"`
}

// Backup is the complete, decrypted content of a backup file. It contains the cluster's secrets.
type Backup struct {
	Header Header
	Maps   []candmap.Envelope // the chain of signed maps, oldest first
	State  *state.State
}

// Newest returns the newest signed map in the backup. The map's signatures are verified with the keys
// of the voters listed in that same map. Earlier maps are not consulted.
func (b *Backup) Newest() (*candmap.Verified, error) {
	env := b.Maps[len(b.Maps)-1]
	return candmap.Genesis(env, env.Hash())
}

// Write encodes b and writes it to w, unencrypted. Use Encrypt to get a writer that encrypts.
func Write(w io.Writer, b *Backup) error {
	header, err := json.Marshal(b.Header)
	if err != nil {
		return fmt.Errorf("write backup: %w", err)
	}
	maps, err := json.Marshal(b.Maps)
	if err != nil {
		return fmt.Errorf("write backup: %w", err)
	}
	snapshot, err := state.EncodeSnapshot(b.State)
	if err != nil {
		return fmt.Errorf("write backup: %w", err)
	}
	defer clear(snapshot)

	if len(header) > maxHeader || len(maps) > maxMaps {
		return cluster.Errorf(cluster.CodeTooLarge, "write backup: a field is over its limit")
	}

	if _, err := w.Write(append([]byte(magic), format)); err != nil {
		return fmt.Errorf("write backup: %w", err)
	}
	for _, f := range [][]byte{header, maps, snapshot} {
		if err := writeField(w, f); err != nil {
			return fmt.Errorf("write backup: %w", err)
		}
	}
	return nil
}

func writeField(w io.Writer, f []byte) error {
	if err := binary.Write(w, binary.BigEndian, uint32(len(f))); err != nil {
		return err
	}
	_, err := w.Write(f)
	return err
}

// Read decodes an unencrypted backup, reading r until EOF. It checks that the header, the maps and the
// state belong together.
func Read(r io.Reader) (*Backup, error) {
	b, err := read(r)
	if err != nil && cluster.CodeOf(err) == cluster.CodeInternal {
		err = cluster.Errorf(cluster.CodeBadFormat, "%v", err)
	}
	if err != nil {
		return nil, fmt.Errorf("read backup: %w", err)
	}
	return b, nil
}

func read(r io.Reader) (*Backup, error) {
	b := new(Backup)
	var err error
	if b.Header, err = ReadHeader(r); err != nil {
		return nil, err
	}

	maps, err := readField(r, maxMaps)
	if err != nil {
		return nil, err
	}
	if err := decodeStrictly(maps, &b.Maps); err != nil {
		return nil, err
	}

	snapshot, err := readField(r, state.MaxSnapshot)
	if err != nil {
		return nil, err
	}
	defer clear(snapshot)

	if n, err := io.Copy(io.Discard, io.LimitReader(r, 1)); n > 0 || err != nil {
		return nil, errors.Join(err, errors.New("something follows its end, or the end is missing"))
	}

	if b.State, err = state.DecodeSnapshot(snapshot); err != nil {
		return nil, err
	}
	return b, b.check()
}

// IsPlain reports whether r starts with the magic bytes of an unencrypted backup. It consumes no input.
func IsPlain(r *bufio.Reader) bool {
	start, _ := r.Peek(len(magic)) // a read error is reported again by the caller's next read
	return string(start) == magic
}

// ReadHeader reads the header at the start of an unencrypted backup. It neither reads nor checks the
// rest of the backup.
func ReadHeader(r io.Reader) (Header, error) {
	var h Header
	var head [len(magic) + 1]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return h, fmt.Errorf("its beginning: %w", err)
	}
	if string(head[:len(magic)]) != magic {
		return h, errors.New("this is no backup of a Rolekey cluster")
	}
	if head[len(magic)] != format {
		return h, cluster.NewerDataErrorf("backup format %d", head[len(magic)])
	}

	text, err := readField(r, maxHeader)
	if err != nil {
		return h, err
	}

	// Decode leniently first, to check the feature level. A backup of a higher level may have
	// additional JSON fields, which the strict decoding would report as a format error.
	_ = json.Unmarshal(text, &h)
	if err := cluster.CheckStoredLevel(h.FeatureLevel); err != nil {
		return h, err
	}
	return h, decodeStrictly(text, &h)
}

// readField reads one length-prefixed field of at most limit bytes. The buffer grows as the data
// arrives, so a false length cannot cause a large allocation.
func readField(r io.Reader, limit uint32) ([]byte, error) {
	var n uint32
	if err := binary.Read(r, binary.BigEndian, &n); err != nil {
		return nil, fmt.Errorf("length of a field: %w", err)
	}
	if n > limit {
		return nil, cluster.Errorf(cluster.CodeTooLarge, "a field of %d bytes, the limit is %d", n, limit)
	}
	var buf bytes.Buffer
	if got, err := io.CopyN(&buf, r, int64(n)); err != nil {
		return nil, fmt.Errorf("a field of %d bytes ends after %d: %w", n, got, err)
	}
	return buf.Bytes(), nil
}

func decodeStrictly(text []byte, into any) error {
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	if err := d.Decode(into); err != nil {
		return errors.New("a field is not what it should be")
	}
	again, err := json.Marshal(into)
	if err != nil || !bytes.Equal(again, text) {
		return errors.New("a field is not in its only encoding")
	}
	return nil
}

func (b *Backup) check() error {
	if !b.State.Founded() || len(b.Maps) == 0 {
		return errors.New("it holds no cluster")
	}

	newest, err := b.Newest()
	if err != nil {
		return err
	}
	if b.Header.Cluster != b.State.Cluster.UUID || newest.Cluster != b.Header.Cluster ||
		newest.At() != b.Header.Version || newest.Hash != b.Header.Hash {
		return errors.New("header, maps and state do not belong together")
	}

	if b.Header.Index >= math.MaxInt64 {
		// A restored cluster continues its raft log after this index. An index this high leaves no room
		// for further entries.
		return errors.New("no log can be as long as the header says")
	}
	return nil
}
