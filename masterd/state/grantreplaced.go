package state

import (
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/remaining"
)

// ReplacedSecret is an earlier value of a secret that a former candidate knows, and with which a unit
// may still run. The value itself is not kept. The other fields are those that its GrantValue had.
type ReplacedSecret struct {
	remaining.SecretUse
	Changed time.Time  `json:"changed"`
	Exposed time.Time  `json:"exposed"`
	KnownTo []LostRole `json:"known_to,omitempty"`
}

// followReplacedSecrets records the units that a change takes an exposed secret from: the secret has
// got another value, or no grant gives it to the unit any more. before is nil for the first grants.
func (d *draft) followReplacedSecrets(before *Grants) {
	if before == nil || d.FeatureLevel < remaining.LevelReplacedSecrets {
		return
	}

	for _, g := range before.Config.Grants {
		v := before.Value(ValueSecret, g.Secret)
		if v == nil || v.Exposed.IsZero() || g.Unit() == "" || d.Grants.deliversValue(v, g.Unit()) {
			continue
		}

		d.Grants.addReplaced(ReplacedSecret{
			SecretUse: remaining.SecretUse{Secret: v.Name, Unit: g.Unit(), Replaced: d.now, Nodes: d.listSelected(g.To)},
			Changed:   v.Changed,
			Exposed:   v.Exposed,
			KnownTo:   v.KnownTo,
		})
	}
}

// deliversValue reports whether a grant gives this very value of a secret to a unit.
func (g *Grants) deliversValue(v *GrantValue, unit string) bool {
	present := g.Value(ValueSecret, v.Name)
	isForUnit := func(grant grants.Grant) bool { return grant.Secret == v.Name && grant.Unit() == unit }
	return present != nil && present.Digest == v.Digest && slices.ContainsFunc(g.Config.Grants, isForUnit)
}

// listSelected returns the nodes that match a selector. It includes offline nodes, whose units may
// run until the nodes return.
func (s *State) listSelected(selectors []string) (ids []cluster.NodeID) {
	for id, n := range s.Nodes {
		online := *n
		online.Flags.Offline = false
		if facts := online.facts(); facts.Selects(selectors) {
			ids = append(ids, id)
		}
	}
	slices.SortFunc(ids, CompareID)
	return ids
}

// addReplaced adds a record, and merges an earlier one for the same secret and unit into it.
func (g *Grants) addReplaced(next ReplacedSecret) {
	if len(next.Nodes) == 0 {
		return
	}

	var kept []ReplacedSecret
	for _, old := range g.Replaced {
		if old.Secret != next.Secret || old.Unit != next.Unit {
			kept = append(kept, old)
			continue
		}

		next.Nodes = slices.Concat(next.Nodes, old.Nodes)
		slices.SortFunc(next.Nodes, CompareID)
		next.Nodes = slices.Compact(next.Nodes)
		next.Changed = old.Changed
		if !old.Exposed.Equal(next.Exposed) {
			next.KnownTo = nil // Other machines may know the older value, so no promotion ends the record.
		}
	}
	g.Replaced = append(kept, next)
}

// endSecretUses removes nodes from the records of replaced secrets, and drops the records without nodes.
func (d *draft) endSecretUses(ended []remaining.SecretUse) {
	if d.Grants == nil || len(ended) == 0 {
		return
	}

	var kept []ReplacedSecret
	for _, r := range d.Grants.Replaced {
		for _, e := range ended {
			if e.Secret == r.Secret && e.Unit == r.Unit && e.Replaced.Equal(r.Replaced) {
				r.Nodes = dropRecords(r.Nodes, func(id cluster.NodeID) bool { return slices.Contains(e.Nodes, id) })
			}
		}
		if len(r.Nodes) > 0 {
			kept = append(kept, r)
		}
	}

	d.ownGrants()
	d.Grants.Replaced = kept
}
