// Package rotator carries out what package rotation plans: it asks the nodes, makes roots and
// commits the steps. A Driver belongs to one term of one master.
package rotator

import (
	"context"
	"maps"
	"sync"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/slack"
	"rolekey/masterd/internal/rotation"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// Cluster is the master, as a Driver reads it.
type Cluster interface {
	State() *state.State
	Now() time.Time
	Voting(ctx context.Context) roles.View
	GrantsSettle(ctx context.Context, node cluster.NodeID, r rpc.GrantsSettleRequest) (rpc.GrantsReport, error)
}

// Owner has the Driver of a term. Jobs find it by a type assertion, because their interface is
// released.
type Owner interface {
	Rotator() *Driver
}

// Driver remembers what the state does not record about rotations. It is safe for concurrent use.
type Driver struct {
	// IsReachable reports whether a node answers other calls, although one has failed with err. It may
	// be replaced before the first use.
	IsReachable func(node cluster.NodeID, err error) bool

	c    Cluster
	turn chan struct{} // held from planning a step until it is committed

	mu       sync.Mutex
	answers  map[cluster.NodeID]rotation.Answer
	newest   *grants.Trust
	notes    map[string]state.GrantRotation
	delays   delays
	phases   map[string]phaseRecord // by authority
	observed map[cluster.NodeID]observation
}

var _ rotation.Lister = (*Driver)(nil)

// New makes a driver.
func New(c Cluster) *Driver {
	return &Driver{
		IsReachable: func(cluster.NodeID, error) bool { return false },
		c:           c,
		turn:        make(chan struct{}, 1),
		answers:     map[cluster.NodeID]rotation.Answer{},
		observed:    map[cluster.NodeID]observation{},
	}
}

// observe returns all that the master knows about the rotations of the present state.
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

// makePlan plans, and counts the time of the nodes that have lost the role.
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
	ctx, cancel := slack.WithTimeout(ctx, refreshLimit)
	defer cancel()
	d.askNodes(ctx, rotation.MakePlan(d.observe()).Ask)
	return d.Rotations()
}

// PreviewRotations implements rotation.Lister.
func (d *Driver) PreviewRotations(ctx context.Context, next *state.State) []grants.Rotation {
	ctx, cancel := slack.WithTimeout(ctx, refreshLimit)
	defer cancel()
	d.mu.Lock()
	in := d.makeInput(next)
	d.mu.Unlock()
	maps.Copy(in.Answers, d.askNodes(ctx, rotation.MakePlan(in).Ask))
	return rotation.MakePlan(in).Rotations
}

// Survey asks all nodes whose services use an authority.
func (d *Driver) Survey(ctx context.Context) rotation.Input {
	answers := d.askNodes(ctx, rotation.ListHolders(d.c.State()))
	in := d.observe()
	maps.Copy(in.Answers, answers)
	return in
}
