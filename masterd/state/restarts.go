package state

import (
	"errors"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
)

// UnitRestarts orders the restarts of one systemd unit on all of its nodes. No command ends a
// turn: the master concludes that from the holder's report when the next node asks. So a record
// from a backup, or one that names a removed node, does no harm.
type UnitRestarts struct {
	Unit     string          `json:"unit"`
	Turn     RestartTurn     `json:"turn,omitzero"` // the last one
	Override RestartOverride `json:"override,omitzero"`
}

// RestartTurn is the right of one node to restart a unit.
type RestartTurn struct {
	Number uint64         `json:"number"`
	Node   cluster.NodeID `json:"node"`
	Since  time.Time      `json:"since"`
	Due    int64          `json:"due"` // DueRestart.Since of the restart; 0: not known
}

// RestartOverride is root's consent to certain restarts although the unit is down or unknown on
// certain nodes.
type RestartOverride struct {
	Due     []DueRestart     `json:"due"`
	Ignored []cluster.NodeID `json:"ignored"`
	// Offline has those of Ignored that are offline. All later restarts ignore them, too, until
	// they are online again.
	Offline []cluster.NodeID `json:"offline,omitempty"`
}

// DueRestart identifies one restart. A later one on the same node has another Since.
type DueRestart struct {
	Node  cluster.NodeID `json:"node"`
	Since int64          `json:"since"` // Unix milliseconds, by the node's clock
}

// FindRestarts returns the record of a unit. It is empty if there is none.
func (s *State) FindRestarts(unit string) UnitRestarts {
	if i, ok := slices.BinarySearchFunc(s.Restarts, unit, compareUnit); ok {
		return s.Restarts[i]
	}
	return UnitRestarts{Unit: unit}
}

func compareUnit(r UnitRestarts, unit string) int { return strings.Compare(r.Unit, unit) }

// RestartsUnit reports whether a grant of the description restarts a unit.
func (s *State) RestartsUnit(unit string) bool {
	return unit != "" && s.Grants != nil && slices.ContainsFunc(s.Grants.Config.Grants, func(g grants.Grant) bool { return g.Restart == unit })
}

// CheckRestart refuses a unit that the grants of a node do not restart.
func (s *State) CheckRestart(node cluster.NodeID, unit string) error {
	if unit != "" && slices.ContainsFunc(s.GrantsOf(node).Items, func(i *grants.Item) bool { return i.Restart == unit }) {
		return nil
	}
	return cluster.Errorf(cluster.CodeForbidden, "no grant of node %s restarts unit %.80q", s.NameOf(node), unit)
}

// IsOfflineMember reports whether a node is offline, and would otherwise get a grant that names a
// unit. The service on the other nodes still counts it as a member.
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

// followOverrides ends root's consent for the nodes that are no longer offline.
func (d *draft) followOverrides() {
	isOffline := func(id cluster.NodeID) bool { return d.Nodes[id] != nil && d.Nodes[id].Flags.Offline }
	for i, r := range d.Restarts {
		if offline := selectRecords(r.Override.Offline, isOffline); len(offline) < len(r.Override.Offline) {
			d.Restarts = slices.Clone(d.Restarts)
			d.Restarts[i].Override.Offline = append([]cluster.NodeID(nil), offline...)
		}
	}
}

// RestartTurnChange gives a node the turn to restart a unit.
type RestartTurnChange struct {
	Unit  string         `json:"unit"`
	Node  cluster.NodeID `json:"node"`
	Due   int64          `json:"due"`
	After uint64         `json:"after"` // number of the turn that the master has found to be over
}

func (c *RestartTurnChange) level() int { return LevelServices }

func (c *RestartTurnChange) apply(d *draft) error {
	if err := d.CheckRestart(c.Node, c.Unit); err != nil {
		return err
	}
	r := d.FindRestarts(c.Unit)
	if r.Turn.Number != c.After {
		return conflict("another turn to restart %s was given meanwhile", c.Unit)
	}
	r.Turn = RestartTurn{Number: c.After + 1, Node: c.Node, Since: d.now, Due: c.Due}
	d.putRestarts(r)
	return nil
}

// RestartOverrideChange replaces root's override for a unit.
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

// putRestarts stores a record, and drops those of units that no grant restarts.
func (d *draft) putRestarts(r UnitRestarts) {
	list := selectRecords(d.Restarts, func(o UnitRestarts) bool { return o.Unit != r.Unit && d.RestartsUnit(o.Unit) })
	at, _ := slices.BinarySearchFunc(list, r.Unit, compareUnit)
	d.Restarts = slices.Insert(list, at, r)
}

// checkRestarts checks what a decoded state says about restarts.
func (s *State) checkRestarts() error {
	for i, r := range s.Restarts {
		sorted := i == 0 || s.Restarts[i-1].Unit < r.Unit
		if !sorted || s.FeatureLevel < LevelServices || grants.CheckUnit(r.Unit) != nil || !r.Override.isValid() {
			return errors.New("the turns for restarts are not well formed")
		}
	}
	return nil
}
