package consensus

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"runtime"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"rolekey/cluster"
	"rolekey/masterd/state"
)

// encodeRaw returns the body of a MessageRawSnapshot that claims the given size.
func encodeRaw(t testing.TB, from raft.ServerID, size int64, snapshot string) []byte {
	t.Helper()
	r := &raft.InstallSnapshotRequest{RPCHeader: head(from), SnapshotVersion: raft.SnapshotVersionMax, Configuration: someConfiguration(), Size: size}
	return append(appendField(nil, encodeMessage(t, r, nil)), snapshot...)
}

func countAllocatedBytes(f func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

func TestNewServerGetsRawSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLAN()
		lead := founded(t, l)
		other := grow(t, lead, 2)

		if l.count(MessageRawSnapshot) == 0 {
			t.Error("no snapshot was sent")
		}
		if got, want := other.node.State().Head().Hash, lead.node.State().Head().Hash; got != want {
			t.Errorf("the new server has map %s, want %s", got, want)
		}
		if other.node.fsm.received.Load() != nil {
			t.Error("the received snapshot is still in memory")
		}
	})
}

func TestMalformedRawSnapshotsAreRefused(t *testing.T) {
	junk := &raft.InstallSnapshotRequest{RPCHeader: head("p"), SnapshotVersion: raft.SnapshotVersionMax, Configuration: []byte("x"), Size: 1}
	for name, c := range map[string]struct {
		body []byte
		want cluster.Code
	}{
		"empty":              {nil, cluster.CodeBadFormat},
		"request too large":  {binary.BigEndian.AppendUint32(nil, maxMeta+1), cluster.CodeTooLarge},
		"request cut off":    {encodeRaw(t, "p", 3, "abc")[:20], cluster.CodeBadFormat},
		"junk configuration": {append(appendField(nil, encodeMessage(t, junk, nil)), 'x'), cluster.CodeBadFormat},
		"another sender":     {encodeRaw(t, "q", 3, "abc"), cluster.CodeIdentityMismatch},
		"negative size":      {encodeRaw(t, "p", -1, ""), cluster.CodeTooLarge},
		"size over limit":    {encodeRaw(t, "p", maxSnapshot+1, "abc"), cluster.CodeTooLarge},
		"size only claimed":  {encodeRaw(t, "p", maxSnapshot, "abc"), cluster.CodeBadFormat},
		"shorter":            {encodeRaw(t, "p", 4, "abc"), cluster.CodeBadFormat},
		"longer":             {encodeRaw(t, "p", 2, "abc"), cluster.CodeBadFormat},
	} {
		var err error
		allocated := countAllocatedBytes(func() { _, err = ReadRawSnapshot("p", bytes.NewReader(c.body)) })
		if cluster.CodeOf(err) != c.want || allocated > maxSnapshot/proofShare/2 {
			t.Errorf("%s: error %v after allocating %d bytes, want %s and no large buffer", name, err, allocated, c.want)
		}
	}
}

func TestRawSnapshotIsReadIntoOneBuffer(t *testing.T) {
	const size = 8 << 20
	body := encodeRaw(t, "p", size, strings.Repeat("x", size))
	var err error
	allocated := countAllocatedBytes(func() { _, err = ReadRawSnapshot("p", bytes.NewReader(body)) })
	if err != nil || allocated > size*3/2 {
		t.Errorf("error %v after allocating %d bytes, want at most %d", err, allocated, size*3/2)
	}
}

// TestRestoreReusesOnlyAnEqualSnapshot: the received snapshot is decoded once, but what the disk holds
// decides.
func TestRestoreReusesOnlyAnEqualSnapshot(t *testing.T) {
	first, _, last := commands(t)
	received, err1 := state.EncodeSnapshot(first)
	another, err2 := state.EncodeSnapshot(last)
	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}

	for name, c := range map[string]struct {
		stored            io.Reader
		isReused, isTaken bool
	}{
		"equal":      {iotest.OneByteReader(bytes.NewReader(received)), true, true},
		"another":    {iotest.OneByteReader(bytes.NewReader(another)), false, true},
		"shorter":    {bytes.NewReader(received[:len(received)-1]), false, false},
		"longer":     {bytes.NewReader(append(bytes.Clone(received), ' ')), false, false},
		"read error": {io.MultiReader(bytes.NewReader(received), iotest.ErrReader(io.ErrUnexpectedEOF)), false, false},
	} {
		f := newFSM(func(err error) { t.Error(err) })
		f.received.Store(&Message{snapshot: received, decoded: first})
		err := f.Restore(io.NopCloser(c.stored))
		if isReused := f.current.Load() == first; isReused != c.isReused || (err == nil) != c.isTaken {
			t.Errorf("%s: reused %t with error %v, want reused %t and taken %t", name, isReused, err, c.isReused, c.isTaken)
		}
	}
}

func TestDemotedNodeDropsLargeState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first, _, _ := commands(t)
		n := &Node{fsm: newFSM(func(err error) { t.Error(err) })}
		n.fsm.setState(first)
		n.fsm.volume.Store(minRelease)

		changed := n.Watch()
		n.DropState()
		<-changed
		if n.State().Founded() {
			t.Errorf("the node has %v, want an empty state", n.State())
		}
	})
}
