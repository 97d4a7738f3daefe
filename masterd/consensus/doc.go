// Package consensus manages the replicated log: it stores raft's data on disk and runs
// raft over Rolekey's own transport.
//
// # Stores
//
// Store is raft's log store and stable store in one bbolt file. Snapshots is its snapshot
// store in one folder. Every record is sealed with the node's own data key (package seal;
// seal/README.rst has the formats). raft, the transport and the state machine see
// plaintext. So each node has its own key, and can still install a snapshot from another
// node.
//
// Guarantees: data survives kill -9 and a power failure once StoreLogs, Set or Close of a
// snapshot has returned without an error. A record that was changed, moved to another
// index or copied from another node causes an error and is never used. After a crash, the
// next start always works.
//
// Call Probe before raft.NewRaft, because raft panics on a record that cannot be decrypted.
//
// # Concurrency
//
// Store and Snapshots may be used concurrently. Readers of the log do not wait for
// writers. A snapshot sink and an opened snapshot must be used by one goroutine.
//
// Source: Ongaro, Ousterhout: In Search of an Understandable Consensus Algorithm, 2014;
// interfaces of github.com/hashicorp/raft v1.8.0.
package consensus

import (
	"errors"
	"fmt"
)

var (
	// ErrInUse says that another process has opened raft.db.
	ErrInUse = errors.New("raft.db is in use by another process: is a second masterd running?")

	// errMalformed says that a record was decrypted, but its content is invalid.
	errMalformed = errors.New("malformed content")
)

// DamageError says which part of the raft state cannot be used, and why. If a record
// could not be decrypted, the cause is an error of package seal.
type DamageError struct {
	Part string // such as "log entry 17" or "snapshot 3-100-1700000000000"
	Err  error
}

// Error implements error.
func (e *DamageError) Error() string { return fmt.Sprintf("raft state: %s: %v", e.Part, e.Err) }

// Unwrap returns the cause.
func (e *DamageError) Unwrap() error { return e.Err }

func newDamageError(err error, format string, args ...any) error {
	return &DamageError{Part: fmt.Sprintf(format, args...), Err: err}
}
