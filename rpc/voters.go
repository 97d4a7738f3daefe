package rpc

import (
	"rolekey/candmap"
	"rolekey/cluster"
)

// SignRequest asks a voter to sign a map or a beacon. The voter signs only what it can derive from its
// own raft log. A beacon is sent in Payload, whereas Version and Hash are enough to identify a map.
type SignRequest struct {
	PayloadType string          `json:"payload_type"`
	Version     cluster.Version `json:"version"`
	Hash        cluster.Digest  `json:"hash"`
	// Payload is the beacon to sign. It is empty in a request for a map.
	Payload []byte `json:"payload"`
	Term    uint64 `json:"term"`
}

// SignReply carries the signature.
type SignReply struct {
	Signature candmap.Signature `json:"signature"`

	// Also holds signatures of the map by the voter's other keys, while the voter is rotating its
	// signing key. The map that replaces a key must be signed by both the old and the new key.
	Also []candmap.Signature `json:"also,omitempty"`

	// ClockOnly is true if the voter refuses to sign the beacon, although the beacon's time agrees with
	// the voter's clock. That happens when the voter's local administrator has evicted the map's
	// master.
	ClockOnly bool `json:"clock_only,omitempty"`
}

// Seen is the newest raft position and map version that a daemon has observed from a peer. If the
// peer's own state is older than these values, the peer's disk was restored from an old copy.
type Seen struct {
	Term    uint64          `json:"term"`
	Index   uint64          `json:"index"`
	Version cluster.Version `json:"version"`
}

// SeenReply is the reply to MethodSeen. It holds the newest raft position and map version that the
// replying node has observed from the caller, and the replying node's own raft status.
type SeenReply struct {
	Seen

	// Signed is the map Seen.Version with the caller's signature. It proves that the caller signed that map.
	Signed *candmap.Envelope `json:"signed,omitempty"`

	// Last is the index of the answering node's newest log entry, or zero if not reported.
	Last uint64 `json:"last,omitempty"`

	// Now is the node's current raft term, or zero if not reported.
	Now uint64 `json:"now,omitempty"`

	// Leads says whether the node is raft's leader. It is nil if not reported.
	Leads *bool `json:"leads,omitempty"`

	// Led is true if the node is the leader, or follows one that it believes to be running.
	Led bool `json:"led,omitempty"`

	// Disk explains why the node cannot store raft's log. It is empty if the node reports no such fault.
	Disk string `json:"disk,omitempty"`

	// DiskFault explains why the node could not store the next change. Unlike Disk, it also covers faults
	// that do not keep the node from voting.
	DiskFault string `json:"disk_fault,omitempty"`

	// Evicted lists the candidates that the replying node refuses because its administrator has evicted
	// them.
	Evicted []cluster.NodeID `json:"evicted,omitempty"`

	// Stalled is true if the cluster has stopped making changes although a majority of the voters
	// responds. It is for display only.
	Stalled bool `json:"stalled,omitempty"`

	// Follows is the leader that the node follows, which may be the node itself.
	Follows *Office `json:"follows,omitempty"`

	// Voted is the server and term of the node's last vote in a raft election.
	Voted *Office `json:"voted,omitempty"`

	// Heir is set during a leadership transfer. It holds the voter to which the node is transferring
	// leadership, and the term that is ending.
	Heir *Office `json:"heir,omitempty"`

	// VoteRefusal is a code for the reason why the node refuses to vote in raft elections, for display
	// only. It is empty if the node does not refuse, or does not report a reason.
	VoteRefusal string `json:"vote_refusal,omitempty"`
}

// Office identifies a raft leader, or would-be leader, together with a term.
type Office struct {
	Term   uint64 `json:"term"`
	Leader string `json:"leader"`
}
