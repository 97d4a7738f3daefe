// Package pending describes the work that a daemon has yet to do by itself.
//
// A daemon derives the list on request, by comparing what is wanted with what is done. So no
// moment lies between two pieces of work in which the list is empty. Work that is due only at a
// later time, such as the next renewal, is not pending. Nothing in the daemons depends on the list.
package pending

import (
	"sync"

	"rolekey/cluster"
	"rolekey/internal/safetext"
)

// Query is the parameter by which a request for a daemon's local status asks for the list.
const Query = "pending"

// Kind says what is to be done.
type Kind string

// The work of noded.
const (
	Map          Kind = "map"          // get a fresh map and its roster, enforce and store them
	SSHD         Kind = "sshd"         // switch or test how sshd learns the keys
	SSHFiles     Kind = "ssh-files"    // write SSH's files, or read them after a change
	Sessions     Kind = "sessions"     // end the sessions of revoked keys
	RoleKeys     Kind = "role-keys"    // destroy keys that the map does not list
	Certificates Kind = "certificates" // renew certificates; the master reports it, too
	OwnEntry     Kind = "own-entry"    // store this node's name and addresses
	HostKeys     Kind = "host-keys"    // tell the master of sshd's host keys
	Address      Kind = "address"      // take or release the cluster address
	SSConf       Kind = "ssconf"       // write the ssconf files
	GossipKeys   Kind = "gossip-keys"  // fetch and drop gossip keys
	Gossip       Kind = "gossip"       // make contact with a node
	Grants       Kind = "grants"       // write the files of services
	Units        Kind = "units"        // reload or restart a unit
	Masterd      Kind = "masterd"      // have masterd follow the map
)

// The work of masterd on a candidate.
const (
	Election Kind = "election" // find a master
	Raft     Kind = "raft"     // replicate the log
	Lock     Kind = "lock"     // lock the candidates' data as the cluster wants
)

// The work of the master.
const (
	Job           Kind = "job"            // finish a job
	Publication   Kind = "publication"    // have a committed map signed
	Delivery      Kind = "delivery"       // have a node confirm the newest map
	Voters        Kind = "voters"         // give and take votes
	CandidateKeys Kind = "candidate-keys" // confirm or replace the keys of candidates
	FeatureLevel  Kind = "feature-level"  // raise the level, or record a node's hold of it
	Isolation     Kind = "isolation"      // begin or end the isolation of a node
	Recovery      Kind = "recovery"       // ask or promote a node after a recovery
	Access        Kind = "access"         // ask a node for remaining access
	Rotation      Kind = "rotation"       // rotate an authority for services
)

// Work is one piece of pending work.
type Work struct {
	Kind Kind         `json:"work"`
	Node cluster.Name `json:"node,omitempty"` // the node that it waits for, if it is for one
	// Problem says, for people, why the work has not succeeded so far. The daemon goes on trying.
	Problem string `json:"problem,omitempty"`
}

// maxProblem bounds a problem, which may quote another node.
const maxProblem = 500

// Report returns a list with one piece of work. problem may be empty.
func Report(kind Kind, node cluster.Name, problem string) []Work {
	return []Work{{kind, node, safetext.Shorten(problem, maxProblem)}}
}

// ReportIf returns a list with one piece of work if it is due, and otherwise nil.
func ReportIf(due bool, kind Kind) []Work {
	if !due {
		return nil
	}
	return Report(kind, "", "")
}

// Progress records the input for which a loop has last done its work. It serves loops whose
// result cannot be compared with the input directly. The zero value has done nothing. It is safe
// for concurrent use.
type Progress[T comparable] struct {
	mu    sync.Mutex
	input T
	done  bool
	err   error
}

// Finish notes the end of an attempt. The loop must have read input before the attempt.
func (p *Progress[T]) Finish(input T, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.input = input
	p.done = err == nil
	p.err = err
}

// Reopen notes that the work must be done again, although the input is the same.
func (p *Progress[T]) Reopen() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.done = false
}

// Report returns the work unless it is done for this input.
func (p *Progress[T]) Report(kind Kind, input T) []Work {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.err != nil {
		return Report(kind, "", p.err.Error())
	}
	return ReportIf(!p.done || p.input != input, kind)
}
