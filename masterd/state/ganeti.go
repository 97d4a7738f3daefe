package state

import (
	"errors"
	"regexp"
	"sync"

	"rolekey/cluster"
)

// LevelGaneti is the feature level from which a cluster can run beside a Ganeti cluster on the same
// machines.
const LevelGaneti = 7

// LevelOlderGaneti is the feature level from which the administrator can accept a Ganeti configuration
// that is older than the stored one.
const LevelOlderGaneti = 9

// levelMaintenance is the feature level from which the state stores GanetiNode.Maintenance, which
// records that a node is barred from promotion only because it was drained or set offline.
const levelMaintenance = 11

// LevelGanetiRegression is the feature level from which the state stores Ganeti.Older and
// GanetiNode.Version.
const LevelGanetiRegression = 14

// Ganeti describes the Ganeti cluster that runs on the same machines and supplies the nodes' roles. The
// value is immutable. Data about a single node is in Node.Ganeti instead, so that the data follows the
// node when the node is renamed, added again or removed.
type Ganeti struct {
	Mode   cluster.GanetiMode `json:"mode"`
	UUID   string             `json:"uuid"`
	Serial int64              `json:"serial,omitempty"` // serial number of the Ganeti configuration that the stored roles come from
	Report GanetiReport       `json:"report,omitzero"`

	// Recovered is set when the cluster is recovered from a saved state, and cleared when Ganeti's
	// roles are next stored. The saved state may lack recent demotions. So while Recovered is set, a
	// demoted node may lack the flag GanetiNode.Held, which prevents automatic promotion.
	Recovered bool `json:"recovered,omitempty"`

	// Older is set when Ganeti's configuration has gone back to an older version, and cleared when the
	// administrator accepts that configuration. It may lack a demotion, even after its serial number has
	// caught up. So while Older is set, no node is promoted on Ganeti's word, and Serial never falls.
	Older bool `json:"older,omitempty"`
}

// GanetiNode holds what the state records about one node's relation to the adopted Ganeti cluster.
type GanetiNode struct {
	Role cluster.GanetiRole `json:"role,omitempty"` // empty if the node has never been in Ganeti

	// Held keeps "rolekey ganeti sync" from promoting the node until the administrator allows it.
	Held bool `json:"held,omitempty"`

	// Maintenance is true if Held is set only because the node was drained or set offline.
	Maintenance bool `json:"maintenance,omitempty"`

	// Version identifies the entry in Ganeti's configuration from which Role comes. For a removed node it
	// is the last such entry. It is zero if it is not known.
	Version cluster.GanetiVersion `json:"version,omitzero"`
}

// GanetiChange adopts a Ganeti cluster, or changes the mode of the adoption. The zero value ends the
// adoption.
type GanetiChange struct {
	Mode cluster.GanetiMode `json:"mode,omitempty"`
	UUID string             `json:"uuid,omitempty"`
}

// GanetiMode returns the mode of the adoption, which determines what this cluster has taken over from
// Ganeti. It returns "" if no Ganeti cluster is adopted.
func (s *State) GanetiMode() cluster.GanetiMode {
	if s.Ganeti == nil {
		return ""
	}
	return s.Ganeti.Mode
}

// CheckAdopted returns an error unless this cluster has adopted a Ganeti cluster.
func (s *State) CheckAdopted() error {
	if s.Ganeti != nil {
		return nil
	}
	return conflict("this cluster has not adopted a Ganeti").WithHint("on Ganeti's master, as root: rolekey ganeti adopt")
}

// IsInGanetiCluster reports whether the newest stored configuration of Ganeti has the node.
func (n *Node) IsInGanetiCluster() bool {
	return n.Ganeti.Role == cluster.GanetiCandidate || n.Ganeti.Role == cluster.GanetiRegular
}

// IsHeldFromSync reports whether "rolekey ganeti sync" must not promote the node to master candidate.
// The result is also true for a node that lost the candidate role through a cluster recovery. Promoting
// such a node is left to the master or, with autolock, to the administrator.
func (n *Node) IsHeldFromSync() bool {
	return n.Ganeti.Held || n.Flags.Drained || n.Flags.Offline || !n.Flags.MasterCapable || n.WasCandidate
}

func (c *GanetiChange) level() int { return LevelGaneti }

func (c *GanetiChange) apply(d *draft) error {
	switch {
	case !isRootActor(d.actor):
		return cluster.Errorf(cluster.CodeForbidden, "only root on the master adopts or releases a Ganeti")
	case *c == GanetiChange{}:
		d.endAdoption()
		return nil
	case d.Ganeti == nil:
		return d.beginAdoption(c)
	}
	return d.changeGanetiMode(c)
}

// beginAdoption records that this cluster starts to copy its node roles from a Ganeti cluster. It
// returns an error if this cluster's configuration conflicts with Ganeti.
//
// It sets GanetiNode.Held on the nodes that an administrator has demoted, drained or set offline.
// Otherwise, ending the adoption and beginning it again would let "rolekey ganeti sync" promote these
// nodes.
func (d *draft) beginAdoption(c *GanetiChange) error {
	d.Ganeti = &Ganeti{Mode: c.Mode, UUID: c.UUID}
	for _, n := range d.SortedNodes() {
		d.setGanetiNode(n, GanetiNode{Held: n.StaysOut || n.Flags.Drained || n.Flags.Offline})
	}
	if err := d.Ganeti.check(); err != nil {
		return err
	}
	return refuseAdoption(d.ListGanetiConflicts())
}

// changeGanetiMode switches to c.Mode, which determines how much Rolekey takes over from Ganeti. It
// returns an error if this cluster's configuration conflicts with the new mode. The setting ssh_reach
// is exempt from this check, because none of its values suits both modes. That setting is changed after
// the switch.
func (d *draft) changeGanetiMode(c *GanetiChange) error {
	if err := d.Ganeti.checkUUID(c.UUID); err != nil {
		return err
	}
	next := *d.Ganeti
	next.Mode = c.Mode
	d.Ganeti = &next
	if err := next.check(); err != nil {
		return err
	}
	return refuseAdoption(d.listConflictsButReach())
}

// endAdoption deletes all data about the Ganeti cluster that has supplied the nodes' roles. A node that
// was removed from Ganeti would thereby get its grants back. To prevent that, the change is treated as
// if it came over the remote API, so the administrator must first confirm the node's grants.
func (d *draft) endAdoption() {
	d.Ganeti = nil
	d.remote = true
	for _, n := range d.SortedNodes() {
		d.setGanetiNode(n, GanetiNode{})
	}
}

func (d *draft) setGanetiNode(n *Node, to GanetiNode) {
	if n.Ganeti != to {
		next := *n
		next.Ganeti = to
		d.putNode(&next)
	}
}

// recoverGanetiRecord adjusts the data about Ganeti when the cluster is recovered from a saved state.
// That state may lack recent demotions. The method makes three changes:
//   - It drops the stored status report.
//   - It sets Ganeti.Recovered. The next GanetiRoles command then forbids automatic promotion of
//     any node that may have been demoted.
//   - It clears GanetiNode.Maintenance on each node. A node may have been demoted during its
//     maintenance, so the end of the maintenance must not allow automatic promotion again.
func (d *draft) recoverGanetiRecord() {
	if d.Ganeti != nil {
		next := *d.Ganeti
		next.Recovered = true
		next.Report = GanetiReport{}
		d.Ganeti = &next
	}

	for _, n := range d.SortedNodes() {
		d.setGanetiNode(n, GanetiNode{Role: n.Ganeti.Role, Held: n.Ganeti.Held, Version: n.Ganeti.Version})
	}
}

func (g *Ganeti) checkUUID(uuid string) error {
	if uuid == g.UUID {
		return nil
	}
	return conflict("this cluster has adopted the Ganeti cluster %s, not %.64q", g.UUID, uuid).
		WithHint("to adopt another one, first: rolekey ganeti release")
}

var ganetiUUID = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[0-9A-Za-z-]{1,64}$`) })

func (g *Ganeti) check() error {
	switch {
	case g.Mode != cluster.GanetiFull && g.Mode != cluster.GanetiPeopleOnly:
		return badFormat("mode %.40q: want %s or %s", g.Mode, cluster.GanetiFull, cluster.GanetiPeopleOnly)
	case !ganetiUUID().MatchString(g.UUID):
		return badFormat("%.64q is not the UUID of a Ganeti cluster", g.UUID)
	case g.Serial < 0:
		return badFormat("the serial number of Ganeti's configuration is negative")
	}
	return checkGanetiFindings(g.Report.Findings)
}

// checkGanetiRecord validates s.Ganeti and each node's Ganeti field in a decoded snapshot.
func (s *State) checkGanetiRecord() error {
	for _, n := range s.Nodes {
		known := n.Ganeti.Role == "" || n.Ganeti.Role == cluster.GanetiRemoved || n.IsInGanetiCluster()
		if !known || (s.Ganeti == nil && n.Ganeti != (GanetiNode{})) {
			return errors.New("a node's role in Ganeti is unknown, or there is no record of Ganeti")
		}
		if n.Ganeti.Maintenance && (!n.Ganeti.Held || s.FeatureLevel < levelMaintenance) {
			return errors.New("a node's maintenance has no hold, or is below its feature level")
		}
		if n.Ganeti.Version != (cluster.GanetiVersion{}) && s.FeatureLevel < LevelGanetiRegression {
			return errors.New("a node's version in Ganeti is below its feature level")
		}
	}

	switch {
	case s.Ganeti == nil:
		return nil
	case s.FeatureLevel < LevelGaneti || (s.Ganeti.Older && s.FeatureLevel < LevelGanetiRegression):
		return errors.New("a record of Ganeti below its feature level")
	}
	return s.Ganeti.check()
}
