// Package rotator executes the rotations of service CAs that package rotation plans. It queries the
// nodes, creates root certificates and commits the steps. A Driver is used for one leadership term of
// one master.
package rotator

import (
	"context"
	"maps"
	"sync"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/slack"
	"rolekey/masterd/roles"
	"rolekey/masterd/services/rotation"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// Cluster is the interface through which a Driver reads the master's state and queries nodes.
type Cluster interface {
	State() *state.State
	Now() time.Time
	Voting(ctx context.Context) roles.View
	AwaitGrants(ctx context.Context, node cluster.NodeID, r rpc.GrantsSettleRequest) (rpc.GrantsReport, error)
}

// Owner provides the Driver for the current leadership term.
type Owner interface {
	Rotator() *Driver
}

// Driver advances the rotations of the service CAs, and keeps the information about them that the
// replicated state does not store. It is safe for concurrent use.
type Driver struct {
	// IsReachable reports whether node still answers other calls after one call has failed with err.
	// The function may be replaced before the Driver is first used.
	IsReachable func(node cluster.NodeID, err error) bool

	// OnReport is called with each report that NoteServices has recorded. The function may be replaced
	// before the Driver is first used.
	OnReport func(node cluster.NodeID, r *rpc.GrantsReport)

	// FindInstance returns the ID of the noded process on node, and whether the master is still in
	// contact with that process. The function may be replaced before the Driver is first used.
	FindInstance func(node cluster.NodeID) (instance cluster.UUID, isConnected bool)

	c        Cluster
	stepLock chan struct{} // a lock that is held from planning a step until it is committed

	mu       sync.Mutex
	answers  map[cluster.NodeID]rotation.Answer
	newest   *grants.Trust
	notes    map[string]state.GrantRotation
	delays   delays
	phases   map[string]phaseRecord // the current rotation phase of each CA, keyed by CA name
	observed map[cluster.NodeID]observation

	confirmations map[cluster.NodeID]confirmedState // also guarded by mu
}

var _ rotation.Lister = (*Driver)(nil)

// New returns a Driver for the cluster c.
func New(c Cluster) *Driver {
	return &Driver{
		IsReachable: func(cluster.NodeID, error) bool { return false },
		OnReport:    func(cluster.NodeID, *rpc.GrantsReport) {},
		c:           c,
		stepLock:    make(chan struct{}, 1),
		answers:     map[cluster.NodeID]rotation.Answer{},
		observed:    map[cluster.NodeID]observation{},

		FindInstance:  func(cluster.NodeID) (cluster.UUID, bool) { return cluster.UUID{}, true },
		confirmations: map[cluster.NodeID]confirmedState{},
	}
}

// observe brings the Driver's records up to date with the current cluster state, and returns the input
// for planning the rotations.
func (d *Driver) observe() rotation.Input {
	d.mu.Lock()
	defer d.mu.Unlock()
	in := d.makeInput(d.c.State())
	d.notes = in.Notes
	d.delays.follow(&in)
	in.Waited = d.delays.list(in.Now)
	d.followPhases(&in)
	return in
}

func (d *Driver) makeInput(s *state.State) rotation.Input {
	now := d.c.Now()
	return rotation.Input{
		State:   s,
		Answers: maps.Clone(d.answers),
		Refuted: d.listRefuted(),
		Notes:   rotation.FollowNotes(d.notes, s, now),
		Newest:  d.newest,
		Now:     now,
	}
}

// makePlan calls rotation.MakePlan, and updates the wait timers of demoted nodes according to the
// result.
func (d *Driver) makePlan(in rotation.Input) rotation.Plan {
	p := rotation.MakePlan(in)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.delays.charge(p.Delaying, in.Now)
	return p
}

// Rotations implements rotation.Lister.
func (d *Driver) Rotations() []grants.Rotation { return rotation.MakePlan(d.observe()).Rotations }

// RefreshRotations implements rotation.Lister.
func (d *Driver) RefreshRotations(ctx context.Context) []grants.Rotation {
	ctx, cancel := slack.WithTimeout(ctx, refreshTimeout)
	defer cancel()
	d.askNodes(ctx, rotation.MakePlan(d.observe()).Ask)
	return d.Rotations()
}

// PreviewRotations implements rotation.Lister.
func (d *Driver) PreviewRotations(ctx context.Context, next *state.State) []grants.Rotation {
	ctx, cancel := slack.WithTimeout(ctx, refreshTimeout)
	defer cancel()
	d.mu.Lock()
	in := d.makeInput(next)
	d.mu.Unlock()
	maps.Copy(in.Answers, d.askNodes(ctx, rotation.MakePlan(in).Ask))
	return rotation.MakePlan(in).Rotations
}

// Scan queries all nodes whose services use a service CA, and returns a planning input that includes
// their answers.
func (d *Driver) Scan(ctx context.Context) rotation.Input {
	answers := d.askNodes(ctx, rotation.ListHolders(d.c.State()))
	in := d.observe()
	maps.Copy(in.Answers, answers)
	return in
}
