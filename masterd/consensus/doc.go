// Package consensus manages the replicated log: it stores raft's data on disk and runs raft over
// Rolekey's own transport.
//
// # Stores
//
// Store is raft's log store and stable store in one bbolt file. Snapshots is raft's snapshot store in
// one directory. Every record is sealed (encrypted and authenticated) with this node's data key; see
// package seal, and seal/README.rst for the formats. Raft, the transport and the state machine see
// plaintext. So each node can have a different key, and still install a snapshot from another node.
//
// Once StoreLogs, Set or the Close method of a snapshot has returned without an error, the data
// survives kill -9 and a power failure. A record that was changed, moved to another index or copied
// from another node causes an error and is never used. After a crash, the next start always works.
//
// Call Probe before raft.NewRaft, because raft panics on a record that cannot be decrypted.
//
// # Terminology
//
//   - The leader is the server that raft has elected. The master is the node that the signed map
//     lists as such. A newly elected leader has yet to become master.
//   - A [LeaderTerm] is a pair of a raft server and a term, usually a leader and its term.
//   - A [Stance] is one server's view of who leads, which the other servers can query.
//   - A pause is a back-off period for one server, during which this node refuses certain
//     messages from that server or does not repeat a check on it.
//   - An early election is started as soon as the leader is known to be gone, without waiting
//     for raft's heartbeat timeout.
//
// # Concurrency
//
// Store and Snapshots may be used concurrently. Readers of the log do not wait for writers. A snapshot
// sink and an opened snapshot must be used by one goroutine.
//
// Source: Ongaro, Ousterhout: In Search of an Understandable Consensus Algorithm, 2014; interfaces of
// github.com/hashicorp/raft v1.8.0.
package consensus

import (
	"errors"
	"fmt"
)

var (
	// ErrInUse is returned when another process has raft.db open.
	ErrInUse = errors.New("raft.db is in use by another process: is a second masterd running?")

	// errMalformed indicates that stored data could be read or decrypted, but its content is invalid.
	errMalformed = errors.New("malformed content")
)

// DamageError reports which part of the stored raft state cannot be used, and why. If a record could
// not be decrypted, Err is an error from package seal.
type DamageError struct {
	Part string // the damaged part, such as "log entry 17" or "snapshot 3-100-1700000000000"
	Err  error
}

// Error implements error.
func (e *DamageError) Error() string { return fmt.Sprintf("raft state: %s: %v", e.Part, e.Err) }

// Unwrap returns the cause.
func (e *DamageError) Unwrap() error { return e.Err }

func newDamageError(err error, format string, args ...any) error {
	return &DamageError{Part: fmt.Sprintf(format, args...), Err: err}
}
