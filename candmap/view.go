package candmap

import (
	"context"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/report/fault"
)

// View is the map and the roster that a node uses at one moment. It never changes; a
// newer View replaces it.
type View struct {
	Map    *Verified // nil if the node has no map, in which case no peer is authorized
	Roster *Roster   // newest complete roster, or nil; may be older than the one that Map refers to
}

// At returns the version of the map, or zero without a map.
func (v *View) At() cluster.Version {
	if v.Map == nil {
		return cluster.Version{}
	}
	return v.Map.At()
}

// Complete reports whether the view has a map and exactly the roster that this map refers to.
func (v *View) Complete() bool {
	return v.Map != nil && v.Roster != nil && v.Roster.Hash() == v.Map.Roster
}

// Effects is the interface through which a Keeper applies a new view to this node, after the view has
// come into force. For each view, Revoke returns before Apply is called. Calls of the same method never
// overlap, but Apply may still be running when Revoke is called for the next view.
type Effects interface {
	// Revoke closes the connections of every peer whose RPC access tier differs between the two views,
	// and waits for those peers' running handlers. It cannot fail. ctx has the values of the context
	// that was passed to the Keeper, but is never cancelled.
	Revoke(ctx context.Context, old, next *View)

	// Apply updates files such as authorized_keys to match the given view. An error is reported in the
	// acknowledgement; the view stays in force, and Keeper.Run tries again.
	Apply(ctx context.Context, next *View) error
}

// Ack is the acknowledgement of a delivery. It tells the sender which map this node holds, and whether
// that map has been applied and saved.
type Ack struct {
	Version  cluster.Version  `json:"version"`
	Hash     cluster.Digest   `json:"hash"`
	Durable  bool             `json:"durable"`  // whether the map has been synced to disk
	Problems []string         `json:"problems"` // work that failed or is unfinished, although the map is in force
	Missing  []cluster.Digest `json:"missing"`  // hashes of the roster documents that the node lacks
	Fresh    bool             `json:"fresh"`
	Age      time.Duration    `json:"age_ns"` // age of the newest verified map or beacon

	Enforced bool       `json:"enforced"` // whether Effects.Apply has succeeded for this view
	Faults   fault.List `json:"faults"`   // the failures in Problems, with machine-readable codes
}

// KeeperConfig configures a Keeper.
type KeeperConfig struct {
	Cluster cluster.UUID  // maps of other clusters are refused; if zero, the first map sets the cluster
	Store   Store         // required
	Clocks  func() Clocks // required
	Effects Effects       // applies new views to the node; may be nil
	Log     *zap.Logger   // nil disables logging

	// Assemble builds the roster with the given hash. The argument change is the delta from the
	// previous roster, or nil. If Assemble is nil, NextRoster is used. Simulations set Assemble so that
	// thousands of keepers can share one roster.
	Assemble func(before *Roster, want cluster.Digest, change []byte, doc func(cluster.Digest) []byte) (*Roster, error)

	// Provides reports whether other nodes fetch maps and rosters from this node. Such a node saves
	// everything before it acknowledges a map. Any other node may acknowledge first, and shortly
	// afterwards save the data that it could fetch again. A nil Provides is treated as returning true.
	Provides func(*View) bool

	// Polls makes the Keeper require confirmation from other nodes after it has been out of contact.
	// The Keeper's owner must then poll other nodes while Keeper.Doubt is not Sure, and pass the result
	// to Resolve.
	Polls bool

	// OnChange is called with each new view, after the Effects have run for it. It may be nil, and must
	// not block.
	OnChange func(*View)

	// OnStale is called when Run starts, and whenever the lease expires or becomes valid again. It may
	// be nil, and must not block.
	OnStale func(stale bool)

	// OnFork is called for each newly detected pair of conflicting signed documents. It may be nil, and
	// must not block.
	OnFork func(f *ForkError)
}

type noEffects struct{}

func (noEffects) Revoke(_ context.Context, _, _ *View) {}

func (noEffects) Apply(context.Context, *View) error { return nil }
