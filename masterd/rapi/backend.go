package rapi

import (
	"context"
	"encoding/json"
	"net/netip"
	"time"

	"rolekey/cluster"
	"rolekey/internal/audit"
	"rolekey/masterd/state"
	"rolekey/pki"
	"rolekey/rpc"
)

// Backend is the candidate whose API this is. All methods may be called concurrently.
type Backend interface {
	// State returns the replicated state. It fails when this node cannot confirm that its
	// state is current: with unavailable if that may pass in a moment, else with
	// no_quorum.
	State() (*state.State, error)
	// Watch returns a channel that closes at the next change of State.
	Watch() <-chan struct{}
	// Ready returns nil when this node is the master in office, else a
	// *cluster.Error: not_master, whose Node is the master's name; unavailable
	// while one is elected; or no_quorum.
	Ready() error
	// Submit queues a job of opcodes, with a summary for each.
	Submit(ctx context.Context, ops []json.RawMessage, summary []string, actor, request string) (jobID int64, err error)
	// Cancel asks for the end of a job. It returns a conflict if the job has ended or has
	// changed something. State shows later what became of the job.
	Cancel(ctx context.Context, jobID int64, actor, request string) error
	// Archive removes those of the jobs that have ended from the state.
	Archive(ctx context.Context, jobIDs []int64, actor, request string) error
	// DrainQueue sets whether the queue refuses new jobs.
	DrainQueue(ctx context.Context, drained bool, actor, request string) error
	// Change commits a change without a job.
	Change(ctx context.Context, kind string, body any, actor, request string) error
	// Admit makes a join token.
	Admit(ctx context.Context, spec AdmitSpec) (AdmitResult, error)
	// RevokeAdmission revokes a join token.
	RevokeAdmission(ctx context.Context, id cluster.UUID, actor, request string) error
	// Failover makes another candidate the master, and returns when that one is in
	// office.
	Failover(ctx context.Context, to string, by audit.Caller) (rpc.FailoverReply, error)
	// Audit returns the end of this node's audit log, as audit.Tail does.
	Audit(lines int, since time.Time) (list []json.RawMessage, more bool, err error)
	// Nodes returns what each node last confirmed to this master.
	Nodes() []NodeStatus
	// Inspect asks a node for its present state.
	Inspect(ctx context.Context, node cluster.NodeID) (rpc.NodeState, error)
	// Self returns this node's name.
	Self() cluster.Name
}

// Rememberer is a Backend that knows which request submitted which job. Without one, the
// API refuses requests that are sent again.
type Rememberer interface {
	// Submitted returns the job that a request of the actor submitted, or 0 if there is
	// none. It fails while this is not known.
	Submitted(ctx context.Context, actor, request string) (jobID int64, err error)
}

// KeyFinder is a Backend that can ask a node for the keys that open root's account although
// Rolekey did not write them.
type KeyFinder interface {
	RootKeys(ctx context.Context, node cluster.NodeID) (rpc.RootKeysReply, error)
}

// AdmitSpec says which node may join.
type AdmitSpec struct {
	Name      cluster.Name
	Addresses []netip.Addr // where it may come from; none: anywhere
	TTL       time.Duration
	Node      cluster.NodeID // the node to add again; zero: a new one
	Actor     string
	Remote    bool // somebody asked for it over the network
	Request   string
	Tags      []string // sorted
	pki.Wishes
}

// Record returns the specification of the admission record.
func (s AdmitSpec) Record() pki.RecordSpec {
	return pki.RecordSpec{Name: s.Name, Addresses: s.Addresses, Node: s.Node, TTL: s.TTL, Actor: s.Actor, Tags: s.Tags, Wishes: s.Wishes}
}

// AdmitResult is a join token and its record.
type AdmitResult struct {
	Token  pki.Token
	Record pki.Record
}

// NodeStatus is what a node last confirmed. If Version is zero, it has confirmed
// nothing.
type NodeStatus struct {
	Node       cluster.NodeID
	Version    cluster.Version
	Hash       cluster.Digest
	Age        time.Duration // since it was confirmed
	Fresh      bool
	Reachable  bool
	Locked     bool      // its keys are, and its masterd waits for somebody to unlock them
	Problem    string    // why the last call failed
	LeaseUntil time.Time // zero: unknown
	SSHUntil   time.Time
	EndUnknown string         // why these two are zero, if a clock is wrong
	Resources  *rpc.Resources // nil: not known
}
