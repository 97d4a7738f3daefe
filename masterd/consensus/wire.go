package consensus

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"rolekey/cluster"
	"rolekey/masterd/state"
)

// Names of the raft messages. The name is the last element of a message's RPC path.
const (
	MessageAppendEntries  = "append-entries"
	MessageRequestVote    = "request-vote"
	MessageRequestPreVote = "request-pre-vote"
	MessageRawSnapshot    = "raw-snapshot"
	MessageTimeoutNow     = "timeout-now"
)

// wire is the JSON body of a raft message. Proof is unused; it is reserved for signed votes with which
// a leader could prove its election.
type wire struct {
	Message any             `json:"message"`
	Proof   json.RawMessage `json:"proof,omitempty"`
}

// MaxMessage is the size limit, in bytes, for the body of any message but MessageRawSnapshot. It leaves
// room for raft's largest batch of maximum-size entries, encoded in base64.
const MaxMessage = 32 << 20

// Message is a decoded message from an authenticated server.
type Message struct {
	from     raft.ServerID
	name     string
	cmd      raft.WithRPCHeader
	snapshot []byte
	decoded  *state.State // the state in snapshot; set once checkSnapshot has accepted it
}

// Decode decodes the body of the named raft message, which must not be MessageRawSnapshot.
// The parameter from is the authenticated
// sender. Decode returns an error if the message's header claims a different sender, because raft
// trusts that header.
func Decode(from raft.ServerID, name string, body []byte) (*Message, error) {
	cmd, err := decodeMessage(name, body)
	if err != nil {
		return nil, err
	}
	return newMessage(from, name, cmd)
}

// newMessage returns an error unless the header of cmd names the authenticated sender from.
func newMessage(from raft.ServerID, name string, cmd raft.WithRPCHeader) (*Message, error) {
	// Raft identifies the sender of a vote request by its address, which in Rolekey equals its ID.
	header := cmd.GetRPCHeader()
	for _, id := range [][]byte{header.ID, header.Addr} {
		if !bytes.Equal(id, []byte(from)) {
			return nil, cluster.Errorf(cluster.CodeIdentityMismatch, "%s: header names %q, the peer is %q", name, truncateBody(id), from)
		}
	}

	return &Message{from: from, name: name, cmd: cmd}, nil
}

// Position returns a term and a log index that, according to m, the sender has reached. The index
// covers only entries on the sender's disk. ok is false if the message does not reveal a position.
func (m *Message) Position() (term, index uint64, ok bool) {
	switch c := m.cmd.(type) {
	case *raft.RequestVoteRequest:
		return c.LastLogTerm, c.LastLogIndex, true
	case *raft.AppendEntriesRequest:
		if c.PrevLogEntry > 0 {
			return c.Term, c.PrevLogEntry + uint64(len(c.Entries)), true
		}
	}
	return 0, 0, false
}

// decodeMessage decodes a JSON message, or the JSON part of a MessageRawSnapshot.
// It refuses messages that would make raft panic.
func decodeMessage(message string, body []byte) (cmd raft.WithRPCHeader, err error) {
	switch message {
	case MessageAppendEntries:
		cmd = new(raft.AppendEntriesRequest)
	case MessageRequestVote:
		cmd = new(raft.RequestVoteRequest)
	case MessageRequestPreVote:
		cmd = new(raft.RequestPreVoteRequest)
	case MessageRawSnapshot:
		cmd = new(raft.InstallSnapshotRequest)
	case MessageTimeoutNow:
		cmd = new(raft.TimeoutNowRequest)
	default:
		return nil, cluster.Errorf(cluster.CodeUnsupportedFormat, "raft message %q is unknown", truncateBody([]byte(message)))
	}

	w := wire{Message: cmd}
	err = json.Unmarshal(body, &w)
	if err == nil {
		err = checkWire(cmd, w)
	}
	if err != nil {
		return nil, cluster.Errorf(cluster.CodeBadFormat, "decode %s: %v", message, err)
	}
	return cmd, nil
}

func checkWire(cmd raft.WithRPCHeader, w wire) error {
	if w.Message != any(cmd) {
		// If the message is JSON null, Unmarshal has replaced cmd in w.Message with nil.
		return errors.New("no message")
	}

	switch m := cmd.(type) {
	case *raft.AppendEntriesRequest:
		return checkEntries(m)
	case *raft.RequestVoteRequest:
		return checkLogTerms(m.Term, m.LastLogTerm)
	case *raft.RequestPreVoteRequest:
		return checkLogTerms(m.Term, m.LastLogTerm)
	case *raft.InstallSnapshotRequest:
		if m.SnapshotVersion != raft.SnapshotVersionMax {
			return fmt.Errorf("snapshot format %d", m.SnapshotVersion)
		}
		if m.ConfigurationIndex > m.LastLogIndex {
			return fmt.Errorf("the configuration of entry %d in a snapshot up to entry %d", m.ConfigurationIndex, m.LastLogIndex)
		}
		return errors.Join(checkLogTerms(m.Term, m.LastLogTerm), checkConfiguration(m.Configuration))
	}
	return nil
}

// checkEntries checks that the entries in m are well-formed, have consecutive indexes, and have terms
// that do not decrease. Raft would store them without checking.
func checkEntries(m *raft.AppendEntriesRequest) error {
	index, term := m.PrevLogEntry, m.PrevLogTerm
	for i, e := range m.Entries {
		if err := checkEntry(e); err != nil {
			return fmt.Errorf("entry %d: %w", i, err)
		}
		index++
		if index == 0 || e.Index != index || e.Term < term {
			return fmt.Errorf("entry %d of term %d in the place of entry %d after term %d", e.Index, e.Term, index, term)
		}
		term = e.Term
	}
	return checkLogTerms(m.Term, term)
}

func checkEntry(e *raft.Log) error {
	if e == nil {
		return errors.New("it is missing")
	}
	switch e.Type {
	case raft.LogCommand, raft.LogNoop, raft.LogBarrier:
		return nil
	case raft.LogConfiguration:
		return checkConfiguration(e.Data)
	default:
		return fmt.Errorf("type %d", e.Type)
	}
}

// checkConfiguration returns an error if raft cannot decode the configuration b. It recovers from the
// panic with which raft's decoder reports invalid input.
func checkConfiguration(b []byte) (err error) {
	defer func() {
		if recover() != nil {
			err = errors.New("the configuration is not readable")
		}
	}()
	raft.DecodeConfiguration(b)
	return nil
}
