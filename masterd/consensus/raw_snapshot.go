package consensus

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"rolekey/cluster"
)

// This file encodes and decodes MessageRawSnapshot. Its body has three parts: the length of the second
// part as a big-endian 32-bit number, raft's request as JSON, and the bytes of the snapshot.

// proofShare limits the memory that a peer can claim without sending data. The buffer for a snapshot
// is allocated only after 1/proofShare of the claimed size has arrived.
const proofShare = 16

// encodeRawSnapshot returns the body for the request args and the snapshot in data.
func encodeRawSnapshot(args *raft.InstallSnapshotRequest, data io.Reader) ([]byte, error) {
	request, err := json.Marshal(wire{Message: args})
	if err != nil {
		return nil, fmt.Errorf("encode %s: %w", MessageRawSnapshot, err)
	}

	body, err := appendExactly(appendField(nil, request), data, args.Size)
	if err != nil {
		return nil, fmt.Errorf("read snapshot: %w", err)
	}
	return body, nil
}

// ReadRawSnapshot is like Decode, for the body of a MessageRawSnapshot. It limits the size itself.
func ReadRawSnapshot(from raft.ServerID, body io.Reader) (*Message, error) {
	request, err := readRawRequest(body)
	if err != nil {
		return nil, err
	}
	cmd, err := decodeMessage(MessageRawSnapshot, request)
	if err != nil {
		return nil, err
	}
	m, err := newMessage(from, MessageRawSnapshot, cmd)
	if err != nil {
		return nil, err
	}

	size := cmd.(*raft.InstallSnapshotRequest).Size
	if size < 1 || size > maxSnapshot {
		return nil, cluster.Errorf(cluster.CodeTooLarge, "%s: %d bytes, want 1 to %d", m.name, size, maxSnapshot)
	}

	start, err := io.ReadAll(io.LimitReader(body, size/proofShare))
	if err == nil && int64(len(start)) < size/proofShare {
		err = io.ErrUnexpectedEOF
	}
	if err == nil {
		m.snapshot, err = appendExactly(start, body, size-int64(len(start)))
	}
	if err != nil {
		releaseMemory(proofShare * int64(len(start)))
		return nil, newRawReadError(err)
	}
	return m, nil
}

// readRawRequest reads the first two parts of the body, and returns the second.
func readRawRequest(body io.Reader) ([]byte, error) {
	var length uint32
	if err := binary.Read(body, binary.BigEndian, &length); err != nil {
		return nil, newRawReadError(err)
	}
	if length > maxMeta {
		return nil, cluster.Errorf(cluster.CodeTooLarge, "%s: a request of %d bytes, the limit is %d", MessageRawSnapshot, length, maxMeta)
	}

	request := make([]byte, length)
	if _, err := io.ReadFull(body, request); err != nil {
		return nil, newRawReadError(err)
	}
	return request, nil
}

func newRawReadError(err error) error {
	return cluster.Errorf(cluster.CodeBadFormat, "read %s: %v", MessageRawSnapshot, err)
}
