package state

import (
	"errors"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
)

// UnitRestarts makes the nodes restart a systemd unit one at a time. A node needs a [RestartPermit] to do
// so. No command ends a permit. Instead, when another node requests a permit, the master checks the
// report of the node that got the previous permit, and decides whether that restart is over. An outdated
// record therefore does no harm, even if it comes from a backup or refers to a removed node.
type UnitRestarts struct {
	Unit     string          `json:"unit"`
	Permit   RestartPermit   `json:"turn,omitzero"` // the most recently granted permit
	Override RestartOverride `json:"override,omitzero"`
}

// RestartPermit is the right of one node to restart a unit.
type RestartPermit struct {
	Number uint64         `json:"number"`
	Node   cluster.NodeID `json:"node"`
	Since  time.Time      `json:"since"`
	Due    int64          `json:"due"` // when the restart became due, as in DueRestart.Since; 0 if unknown
}

// RestartOverride is the administrator's permission to carry out the restarts in Due, even though the
// unit is down or its status is unknown on the nodes in Ignored.
type RestartOverride struct {
	Due     []DueRestart     `json:"due"`
	Ignored []cluster.NodeID `json:"ignored"`

	// Offline lists the nodes in Ignored that are offline. All later restarts ignore these nodes too,
	// until they are online again.
	Offline []cluster.NodeID `json:"offline,omitempty"`
}

// DueRestart identifies a pending restart by its node and the time at which it became due. A later
// restart on the same node has a different Since.
type DueRestart struct {
	Node  cluster.NodeID `json:"node"`
	Since int64          `json:"since"` // Unix milliseconds, by the node's clock
}

// FindRestarts returns the restart record of the given systemd unit. If there is none, it returns a
// record with only Unit set.
func (s *State) FindRestarts(unit string) UnitRestarts {
	if i, ok := slices.BinarySearchFunc(s.Restarts, unit, compareUnit); ok {
		return s.Restarts[i]
	}
	return UnitRestarts{Unit: unit}
}

func compareUnit(r UnitRestarts, unit string) int { return strings.Compare(r.Unit, unit) }

// RestartsUnit reports whether any grant is configured to restart the given systemd unit.
func (s *State) RestartsUnit(unit string) bool {
	return unit != "" && s.Grants != nil && slices.ContainsFunc(s.Grants.Config.Grants, func(g grants.Grant) bool { return g.Restart == unit })
}

// CheckRestart checks that the given node has a grant that is configured to restart the given systemd
// unit.
func (s *State) CheckRestart(node cluster.NodeID, unit string) error {
	if unit != "" && slices.ContainsFunc(s.GrantsOf(node).Items, func(i *grants.Item) bool { return i.Restart == unit }) {
		return nil
	}
	return cluster.Errorf(cluster.CodeForbidden, "no grant of node %s restarts unit %.80q", s.NameOf(node), unit)
}

// IsOfflineMember reports whether the node id is offline, and would otherwise receive a grant for the
// given systemd unit. The service on the other nodes still regards such a node as one of its members.
func (s *State) IsOfflineMember(id cluster.NodeID, unit string) bool {
	n := s.Nodes[id]
	if n == nil || !n.Flags.Offline || s.Grants == nil {
		return false
	}
	online := *n
	online.Flags.Offline = false
	facts := online.facts()
	return slices.ContainsFunc(s.Grants.Config.Grants, func(g grants.Grant) bool { return g.Unit() == unit && facts.Selects(g.To) })
}

// followOverrides removes the nodes that are online again, or gone, from each RestartOverride.Offline,
// so that later restarts stop ignoring them.
func (d *draft) followOverrides() {
	isOffline := func(id cluster.NodeID) bool { return d.Nodes[id] != nil && d.Nodes[id].Flags.Offline }
	for i, r := range d.Restarts {
		if offline := selectRecords(r.Override.Offline, isOffline); len(offline) < len(r.Override.Offline) {
			d.Restarts = slices.Clone(d.Restarts)
			d.Restarts[i].Override.Offline = append([]cluster.NodeID(nil), offline...)
		}
	}
}

// RestartPermitChange gives a node the permit to restart a unit.
type RestartPermitChange struct {
	Unit  string         `json:"unit"`
	Node  cluster.NodeID `json:"node"`
	Due   int64          `json:"due"`
	After uint64         `json:"after"` // number of the previous permit, which the master has found to be over
}

func (c *RestartPermitChange) level() int { return LevelServices }

func (c *RestartPermitChange) apply(d *draft) error {
	if err := d.CheckRestart(c.Node, c.Unit); err != nil {
		return err
	}
	r := d.FindRestarts(c.Unit)
	if r.Permit.Number != c.After {
		return conflict("another turn to restart %s was given meanwhile", c.Unit)
	}
	r.Permit = RestartPermit{Number: c.After + 1, Node: c.Node, Since: d.now, Due: c.Due}
	d.putRestarts(r)
	return nil
}

// RestartOverrideChange replaces the administrator's RestartOverride for a systemd unit.
type RestartOverrideChange struct {
	Unit     string          `json:"unit"`
	Override RestartOverride `json:"override"`
}

func (c *RestartOverrideChange) level() int { return LevelServices }

func (c *RestartOverrideChange) apply(d *draft) error {
	if !d.RestartsUnit(c.Unit) {
		return cluster.Errorf(cluster.CodeNotFound, "no grant restarts unit %.80q", c.Unit)
	}
	if !c.Override.isValid() {
		return badFormat("an override names at most %d nodes", MaxNodes)
	}
	r := d.FindRestarts(c.Unit)
	r.Override = c.Override
	d.putRestarts(r)
	return nil
}

func (o *RestartOverride) isValid() bool {
	return max(len(o.Due), len(o.Ignored), len(o.Offline)) <= MaxNodes
}

// putRestarts stores r in d.Restarts, and drops the records of other units that no grant restarts any
// more.
func (d *draft) putRestarts(r UnitRestarts) {
	list := selectRecords(d.Restarts, func(o UnitRestarts) bool { return o.Unit != r.Unit && d.RestartsUnit(o.Unit) })
	at, _ := slices.BinarySearchFunc(list, r.Unit, compareUnit)
	d.Restarts = slices.Insert(list, at, r)
}

// checkRestarts validates s.Restarts in a decoded snapshot.
func (s *State) checkRestarts() error {
	for i, r := range s.Restarts {
		sorted := i == 0 || s.Restarts[i-1].Unit < r.Unit
		if !sorted || s.FeatureLevel < LevelServices || grants.CheckUnit(r.Unit) != nil || !r.Override.isValid() {
			return errors.New("the turns for restarts are not well formed")
		}
	}
	return nil
}
