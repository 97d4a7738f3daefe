package candmap

import (
	"context"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/finding/fault"
)

// View is the map and the roster that a node uses at one moment. It never changes; a
// newer View replaces it.
type View struct {
	Map    *Verified // nil: there is no map, so no peer is authorized
	Roster *Roster   // the newest complete one; may be older than the map names, or nil
}

// At returns the version of the map, or zero without a map.
func (v *View) At() cluster.Version {
	if v.Map == nil {
		return cluster.Version{}
	}
	return v.Map.At()
}

// Complete reports whether the roster is the one that the map names.
func (v *View) Complete() bool {
	return v.Map != nil && v.Roster != nil && v.Roster.Hash() == v.Map.Roster
}

// Effects apply a new view to this node, when the view is already in force. Calls of the same
// method never overlap. Apply gets a view only after Revoke has returned for it, but may still run
// when Revoke gets the next one.
type Effects interface {
	// Revoke closes the connections of every peer whose tier differs between the views,
	// and waits for the handlers that still run. It cannot fail. Its context has the
	// values of the delivery's context and never ends.
	Revoke(ctx context.Context, old, next *View)
	// Apply makes files match the view, such as authorized_keys. An error becomes part of
	// the acknowledgement; the view stays in force, and Run tries again.
	Apply(ctx context.Context, next *View) error
}

// Ack tells a sender what this node holds after a delivery.
type Ack struct {
	Version  cluster.Version  `json:"version"`
	Hash     cluster.Digest   `json:"hash"`
	Durable  bool             `json:"durable"`  // the map is synced to disk
	Problems []string         `json:"problems"` // work that failed or is unfinished, although the map is in force
	Missing  []cluster.Digest `json:"missing"`  // documents of the roster that are missing
	Fresh    bool             `json:"fresh"`
	Age      time.Duration    `json:"age_ns"` // of the newest verified time

	Enforced bool       `json:"enforced"` // Effects.Apply has succeeded for this view
	Faults   fault.List `json:"faults"`   // Problems with codes
}

// KeeperConfig configures a Keeper.
type KeeperConfig struct {
	Cluster cluster.UUID  // maps of other clusters are refused; zero: the first map decides
	Store   Store         // required
	Clocks  func() Clocks // required
	Effects Effects       // nil: none
	Log     *zap.Logger   // nil: none
	// Assemble, if it is not nil, returns the roster with the hash want. Simulations use it so that
	// thousands of keepers share one roster. change is the difference from the previous roster, or
	// nil.
	Assemble func(before *Roster, want cluster.Digest, change []byte, doc func(cluster.Digest) []byte) (*Roster, error)
	// Provides reports whether other nodes fetch documents from this node. If so, or if it
	// is nil, everything is saved before the acknowledgement. Otherwise data that can be
	// fetched again may be saved soon after it.
	Provides func(*View) bool
	// Polls says that the owner asks other nodes while there is a Doubt, and calls Resolve.
	Polls    bool
	OnChange func(*View)        // called with each new view after its effects; may be nil, must not block
	OnStale  func(stale bool)   // called by Run at its start and at each change; may be nil, must not block
	OnFork   func(f *ForkError) // called for each fork; may be nil, must not block
}

type noEffects struct{}

func (noEffects) Revoke(_ context.Context, _, _ *View) {}

func (noEffects) Apply(context.Context, *View) error { return nil }
