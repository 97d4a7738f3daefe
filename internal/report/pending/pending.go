// Package pending describes the background work that a daemon has not finished yet.
//
// A daemon computes its list of pending work on request, by comparing the desired state with the actual
// state. The list is therefore never briefly empty between one piece of work and the next. Work that
// becomes due only later, such as the next renewal, is not pending. The list is purely informational:
// nothing in the daemons depends on it.
package pending

import (
	"sync"

	"rolekey/cluster"
	"rolekey/internal/safetext"
)

// Query is the URL query parameter that adds the list of pending work to a daemon's local status
// response.
const Query = "pending"

// Kind identifies a type of pending work.
type Kind string

// Kinds of pending work that noded reports.
const (
	Map          Kind = "map"          // fetch, enforce and store a fresh candidate map and its roster
	SSHD         Kind = "sshd"         // change or test how sshd obtains the authorized keys
	SSHFiles     Kind = "ssh-files"    // write the managed SSH files, or reread them after a change
	Sessions     Kind = "sessions"     // terminate SSH sessions that were opened with revoked keys
	RoleKeys     Kind = "role-keys"    // destroy private keys that the candidate map does not list
	Certificates Kind = "certificates" // renew certificates; the master also uses this kind
	OwnEntry     Kind = "own-entry"    // store this node's name and addresses
	HostKeys     Kind = "host-keys"    // report sshd's host keys to the master
	Address      Kind = "address"      // acquire or release the cluster's IP address
	SSConf       Kind = "ssconf"       // write the ssconf files
	GossipKeys   Kind = "gossip-keys"  // fetch new gossip keys and drop old ones
	Gossip       Kind = "gossip"       // establish gossip contact with another node
	Grants       Kind = "grants"       // write the files that grants deliver to services
	Units        Kind = "units"        // reload or restart a systemd unit
	Masterd      Kind = "masterd"      // bring the local masterd up to date with the candidate map
)

// Kinds of pending work that masterd reports on any master candidate.
const (
	Election Kind = "election" // find a master
	Raft     Kind = "raft"     // replicate the raft log
	Lock     Kind = "lock"     // apply the cluster's autolock configuration to the candidates' data
)

// Kinds of pending work that masterd reports on the master.
const (
	Job           Kind = "job"            // finish a job
	Publication   Kind = "publication"    // collect the voters' signatures for a committed map
	Delivery      Kind = "delivery"       // get a node to confirm the newest map
	Voters        Kind = "voters"         // add or remove voters
	CandidateKeys Kind = "candidate-keys" // confirm or replace the keys of candidates
	FeatureLevel  Kind = "feature-level"  // raise the feature level, or record that a node holds it back
	// Isolation is the wait for a node to confirm a change of its isolation. An isolated node cannot
	// become a master candidate, so people whose access is limited to certain nodes may be root there.
	Isolation Kind = "isolation"
	Recovery  Kind = "recovery" // query or promote a node after a cluster recovery
	Access    Kind = "access"   // ask a node which revoked credentials may still work
	Rotation  Kind = "rotation" // rotate the key of a service CA
)

// Work is one piece of pending work.
type Work struct {
	Kind Kind         `json:"work"`
	Node cluster.Name `json:"node,omitempty"` // node that the work is waiting for, if any

	// Problem is a human-readable reason why the work has not succeeded so far. The daemon keeps
	// retrying.
	Problem string `json:"problem,omitempty"`
}

// maxProblem is the maximum length of Work.Problem in bytes. The text is bounded because it may quote
// another node.
const maxProblem = 500

// Report returns a list that contains a single Work with the given fields. problem may be empty, and is
// shortened if it is too long.
func Report(kind Kind, node cluster.Name, problem string) []Work {
	return []Work{{kind, node, safetext.Shorten(problem, maxProblem)}}
}

// ReportIf returns a list with a single Work of the given kind if due is true, and otherwise nil.
func ReportIf(due bool, kind Kind) []Work {
	if !due {
		return nil
	}
	return Report(kind, "", "")
}

// Progress records the input that a background loop last processed, so that the loop's work can be
// reported as pending once the input changes. It is meant for loops whose result cannot be compared
// with their input directly. The zero value means that nothing has been processed yet. Progress is safe
// for concurrent use.
type Progress[T comparable] struct {
	mu    sync.Mutex
	input T
	done  bool
	err   error
}

// Finish records the outcome of an attempt to process the given input; err is nil on success. The
// caller must have read that input before beginning the attempt.
func (p *Progress[T]) Finish(input T, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.input = input
	p.done = err == nil
	p.err = err
}

// Reopen marks the work as pending again, even though the input has not changed.
func (p *Progress[T]) Reopen() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.done = false
}

// Report returns nil if the given input has been processed successfully. Otherwise it returns one Work
// of the given kind, with the error of the last attempt if that failed.
func (p *Progress[T]) Report(kind Kind, input T) []Work {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.err != nil {
		return Report(kind, "", p.err.Error())
	}
	return ReportIf(!p.done || p.input != input, kind)
}
