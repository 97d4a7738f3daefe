// Package rotation plans the replacement of the root certificates of the service CAs.
//
// A rotation has three phases. In the trust phase, all services learn to trust the next root
// certificate. In the issue phase, the next root issues certificates and all services switch to them.
// In the drop phase, the services stop trusting the previous root. A phase begins only when the
// services have confirmed the previous one, so that no TLS handshake between them fails.
//
// A service is the user of one grant on one node. It confirms a phase by loading that phase's files. A
// stage is the state of a CA between two steps of its rotation.
//
// A plan depends only on the replicated state, the nodes' reports and the time, so any master can
// continue where another has stopped. This package does no I/O; package rotator executes the plans.
package rotation

import (
	"context"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// Lister lists the unfinished rotations of service CAs, one for each CA. Its methods never return a nil
// slice.
type Lister interface {
	// Rotations lists the unfinished rotations, using the node reports that the master already has.
	Rotations() []grants.Rotation

	// RefreshRotations is like Rotations, but first queries the nodes that the rotations are waiting
	// for.
	RefreshRotations(ctx context.Context) []grants.Rotation

	// PreviewRotations is like RefreshRotations, but for next, the state that a proposed change would
	// produce.
	PreviewRotations(ctx context.Context, next *state.State) []grants.Rotation
}

// Input holds everything that MakePlan needs to plan the rotations of the service CAs.
type Input struct {
	State   *state.State
	Answers map[cluster.NodeID]Answer

	// Refuted lists, for each node, the grants whose service was using outdated files at its last TLS
	// handshake. See restarts.Service.IsRefuted.
	Refuted map[cluster.NodeID][]string

	// Notes holds, by CA name, the rotations that exist only in the master's memory and not in the
	// replicated state. See FollowNotes.
	Notes map[string]state.GrantRotation

	// Waited is the total time that the rotations have spent waiting for each demoted node.
	Waited map[cluster.NodeID]time.Duration

	// WaitedEarlier holds, by CA name, a snapshot of Waited from the start of that CA's current phase.
	WaitedEarlier map[string]map[cluster.NodeID]time.Duration

	// Newest is used after the cluster was recovered from old data. It holds the root certificates and
	// revocations that the nodes have. It is nil until the master has fetched this data from a node.
	Newest *grants.Trust

	// Overheard is set while raft may still replicate its log to a former candidate, which would then
	// learn any new CA key.
	Overheard bool
	Order     Order
	Now       time.Time
}

// Answer is the result of the last query about a node's services. The zero value means that the node
// has not been queried.
type Answer struct {
	Report *rpc.GrantsReport
	Silent bool // true if the node did not answer; Report is then nil
	Missed int  // consecutive unanswered queries while the node was otherwise reachable

	IsTooOld bool // true if the node is silent because its release is too old to be asked
}

// Order holds instructions from the administrator or the master that advance or delay rotations.
type Order struct {
	// Steps requests that CAs advance to their next phase. It maps each CA's name to the stage for
	// which the request is valid (see state.GrantAuthority.DigestStage), so one request advances a CA
	// only once.
	Steps map[string]cluster.Digest

	// Now makes the CAs in Steps advance even if some services have not confirmed the phase.
	Now bool

	// Loading is true for a CA whose services have confirmed the current phase, but may still be
	// reading their files. Such a CA must stay in that phase.
	Loading map[string]bool
}

// Plan describes the status of the service CAs' rotations and what the master should do next.
type Plan struct {
	Rotations []grants.Rotation
	Change    *Change          // the next step to commit; nil if no step is possible yet
	Ask       []cluster.NodeID // nodes to query, because their answers may make a step possible
	Delaying  []cluster.NodeID // demoted nodes whose waiting time (see LostPatience) is running
	Pending   bool             // true if a rotation is waiting for work that is in progress
	Failed    bool             // true if a rotation is waiting for a failed service or unresponsive node
}

// Change describes the next rotation step for one or more service CAs.
type Change struct {
	Step        string   // the value for state.AuthoritiesChange.Step
	Authorities []string // names of the affected CAs; exactly one unless Shared is set
	Fresh       []string // CAs for which the step needs a newly created root certificate
	Shared      bool     // true if the step applies to all CAs together

	// Skipped lists the services that have not confirmed the current phase. The step proceeds without
	// waiting for them.
	Skipped []grants.Awaited

	// Unconfirmed lists the services that are stopped, or for which there is no evidence of which files
	// they have loaded.
	Unconfirmed []grants.Awaited
}

// The commands that are suggested to the administrator for continuing a CA rotation.
const (
	commandRenew = "gnt-cluster renew-crypto --new-service-authorities"
	commandStep  = commandRenew + " --step"
	commandNow   = commandRenew + " --now"
)

// LostPatience is how long a CA rotation waits for the services on a demoted node, summed over all
// phases. Including the time that the master needs to notice the timeout, the wait stays below a
// minute.
const LostPatience = 55 * time.Second
