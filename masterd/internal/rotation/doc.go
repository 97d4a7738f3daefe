// Package rotation decides how the roots of the authorities for services are replaced.
//
// A rotation has three phases. In the first, all services come to trust the next root. In the
// second it issues, and all services come to use its certificates. In the third, the former root
// leaves what they trust. A phase begins only when the services have confirmed the one before, so no
// handshake between them fails.
//
// Everything follows from the state, the reports of the nodes and the time, so any master continues
// where another has stopped. The package does no I/O; package rotator does.
package rotation

import (
	"context"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// Lister lists the rotations that are not finished, by authority. The lists are never nil.
type Lister interface {
	// Rotations uses the reports that the master has.
	Rotations() []grants.Rotation
	// RefreshRotations first asks the nodes that are awaited.
	RefreshRotations(ctx context.Context) []grants.Rotation
	// PreviewRotations does the same for the state that a change would yield.
	PreviewRotations(ctx context.Context, next *state.State) []grants.Rotation
}

// Input is all that a plan depends on.
type Input struct {
	State   *state.State
	Answers map[cluster.NodeID]Answer
	// Refuted has the grants whose last handshake showed former files. See restarts.Service.IsRefuted.
	Refuted map[cluster.NodeID][]string
	// Notes has the rotations that the state does not record, by authority. See FollowNotes.
	Notes map[string]state.GrantRotation
	// Waited says how long each node that has lost the candidate role was awaited.
	Waited map[cluster.NodeID]time.Duration
	// WaitedEarlier has Waited as it was when the present phase began, by authority.
	WaitedEarlier map[string]map[cluster.NodeID]time.Duration
	// Newest is what the nodes trust after a recovery, as one of them has handed it over.
	Newest *grants.Trust
	// Overheard is set while a former candidate still gets the log, and would learn a new key.
	Overheard bool
	Order     Order
	Now       time.Time
}

// Answer is the last answer of a node. It is zero if the node was not asked.
type Answer struct {
	Report *rpc.GrantsReport
	Silent bool // it did not answer; Report is nil
	Missed int  // how often in a row it was silent although it answered other calls
}

// Order is what root or the master asks for. Steps has the stages for which it is meant, by authority:
// see state.GrantAuthority.DigestStage. So an order moves an authority once.
type Order struct {
	Steps map[string]cluster.Digest // take the next phase
	Now   bool                      // also without the services that have not confirmed
	// Loading has the authorities whose phase must last, although the services have confirmed it.
	Loading map[string]bool
}

// Plan says where the rotations stand, and what to do.
type Plan struct {
	Rotations []grants.Rotation
	Change    *Change          // nil: none is possible
	Ask       []cluster.NodeID // whose answers may allow one
	Delaying  []cluster.NodeID // nodes that have lost the role, and use up their time
	Pending   bool             // something that is awaited is under way
	Failed    bool             // something that is awaited has failed, or does not answer
}

// Change is the next step of one or more authorities.
type Change struct {
	Step        string   // of state.AuthoritiesChange
	Authorities []string // one, unless the step concerns all at once
	Fresh       []string // authorities that need a new root for it
	Shared      bool     // the step concerns all authorities at once
	// Skipped has the services that have not confirmed the phase that the step ends.
	Skipped []grants.Awaited
	// Unconfirmed has those that are stopped, or of which nothing shows what they have loaded.
	Unconfirmed []grants.Awaited
}

// The commands that continue a rotation.
const (
	commandRenew = "gnt-cluster renew-crypto --new-service-authorities"
	commandStep  = commandRenew + " --step"
	commandNow   = commandRenew + " --now"
)

// LostPatience is how long a node that has lost the candidate role is awaited, in all phases
// together. With the time that the master needs to notice it, that is less than a minute.
const LostPatience = 55 * time.Second
