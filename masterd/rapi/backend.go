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

// Backend is the interface through which the API accesses the master candidate that it runs on. All
// methods may be called concurrently.
type Backend interface {
	// State returns the replicated state. It fails if this node cannot confirm that its state is
	// current. The error code is "unavailable" if the problem may go away in a moment, and "no_quorum"
	// otherwise.
	State() (*state.State, error)
	// Watch returns a channel that closes at the next change of State.
	Watch() <-chan struct{}
	// Ready returns nil if this node is the active master. Otherwise it returns a *cluster.Error with
	// the code not_master (its Node field is the master's name), unavailable (an election is in
	// progress), or no_quorum.
	Ready() error
	// Submit queues a job that consists of the operations ops. summary has a short description of each
	// operation.
	Submit(ctx context.Context, ops []json.RawMessage, summary []string, actor, request string) (jobID int64, err error)
	// Cancel requests the cancellation of a job. It returns a conflict error if the job has already
	// finished or changed something. The outcome appears later in State.
	Cancel(ctx context.Context, jobID int64, actor, request string) error
	// Archive removes the given jobs from the state, skipping those that have not finished.
	Archive(ctx context.Context, jobIDs []int64, actor, request string) error
	// DrainQueue sets whether the queue refuses new jobs.
	DrainQueue(ctx context.Context, drained bool, actor, request string) error
	// Change commits a change without a job.
	Change(ctx context.Context, kind string, body any, actor, request string) error
	// Admit creates a join token, with which one machine can join the cluster.
	Admit(ctx context.Context, spec AdmitSpec) (AdmitResult, error)
	// RevokeAdmission revokes a join token.
	RevokeAdmission(ctx context.Context, id cluster.UUID, actor, request string) error
	// Failover makes the named candidate the master, and returns once it has taken over.
	Failover(ctx context.Context, to string, by audit.Caller) (rpc.FailoverReply, error)
	// Audit returns the last lines of this node's audit log; see audit.Tail.
	Audit(lines int, since time.Time) (list []json.RawMessage, more bool, err error)
	// Nodes returns the status of each node, as of its last acknowledgement to this master.
	Nodes() []NodeStatus
	// Inspect asks a node for its current state.
	Inspect(ctx context.Context, node cluster.NodeID) (rpc.NodeState, error)
	// Self returns this node's name.
	Self() cluster.Name
}

// Rememberer is an optional interface of a Backend that can look up which job a request has submitted.
// If the Backend does not implement it, the API refuses a client's retry of a job submission.
type Rememberer interface {
	// Submitted returns the ID of the job that actor submitted with the given request ID, or 0 if there
	// is none. It returns an error while that cannot be determined.
	Submitted(ctx context.Context, actor, request string) (jobID int64, err error)
}

// KeyFinder is an optional interface of a Backend. It asks a node for the SSH keys that give access to
// its root account but were not written by Rolekey.
type KeyFinder interface {
	RootKeys(ctx context.Context, node cluster.NodeID) (rpc.RootKeysReply, error)
}

// AdmitSpec holds the parameters for a join token, which lets one node join the cluster.
type AdmitSpec struct {
	Name      cluster.Name
	Addresses []netip.Addr // addresses from which the node may join; empty allows any
	TTL       time.Duration
	Node      cluster.NodeID // ID of the node to add again; zero for a new node
	Actor     string
	Remote    bool // true if the token was requested over the network
	Request   string
	Tags      []string // tags for the node, sorted
	pki.Wishes
}

// Record returns the parameters for creating the master's record of the join token.
func (s AdmitSpec) Record() pki.RecordSpec {
	return pki.RecordSpec{Name: s.Name, Addresses: s.Addresses, Node: s.Node, TTL: s.TTL, Actor: s.Actor, Tags: s.Tags, Wishes: s.Wishes}
}

// AdmitResult is a new join token, together with the master's record of it.
type AdmitResult struct {
	Token  pki.Token
	Record pki.Record
}

// NodeStatus describes a node as of its last acknowledgement of a map. Version is zero if the node has
// not acknowledged any.
type NodeStatus struct {
	Node       cluster.NodeID
	Version    cluster.Version
	Hash       cluster.Digest
	Age        time.Duration // time since the node's last acknowledgement
	Fresh      bool
	Reachable  bool
	Locked     bool      // the node's keys are locked, and its masterd waits for somebody to unlock them
	Problem    string    // why the last call failed
	LeaseUntil time.Time // when the node's trust in its map expires; zero if unknown
	SSHUntil   time.Time
	EndUnknown string         // describes the clock problem, if one makes LeaseUntil and SSHUntil unknown (zero)
	Resources  *rpc.Resources // the node's memory, disk space and CPUs; nil if unknown
}
