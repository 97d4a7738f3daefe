package state

import (
	"errors"
	"regexp"
	"sync"

	"rolekey/cluster"
)

// LevelGaneti is the level from which a cluster can run beside a Ganeti.
const LevelGaneti = 7

// LevelOlderGaneti is the level from which root can accept an older configuration of Ganeti.
const LevelOlderGaneti = 9

// levelMaintenance is the level from which a hold records that a maintenance caused it.
const levelMaintenance = 11

// Ganeti is the record of the Ganeti on the same machines. It is immutable. What concerns one node
// is in Node.Ganeti, so it follows the node through a rename, a readd and a removal.
type Ganeti struct {
	Mode   cluster.GanetiMode `json:"mode"`
	UUID   string             `json:"uuid"`
	Serial int64              `json:"serial,omitempty"` // of the configuration whose roles are stored
	Report GanetiReport       `json:"report,omitzero"`
	// Recovered is set from a recovery until roles are stored: the state may lack holds.
	Recovered bool `json:"recovered,omitempty"`
}

// GanetiNode is what the record says of a member.
type GanetiNode struct {
	Role cluster.GanetiRole `json:"role,omitempty"` // empty: Ganeti has never had the node
	Held bool               `json:"held,omitempty"` // sync must not promote it until root allows that
	// Maintenance is set if the node is held only because it was drained or set offline.
	Maintenance bool `json:"maintenance,omitempty"`
}

// GanetiChange begins an adoption or changes its mode. Without a mode it ends the adoption.
type GanetiChange struct {
	Mode cluster.GanetiMode `json:"mode,omitempty"`
	UUID string             `json:"uuid,omitempty"`
}

// GanetiMode returns what the cluster has taken over from Ganeti; empty if it is not beside one.
func (s *State) GanetiMode() cluster.GanetiMode {
	if s.Ganeti == nil {
		return ""
	}
	return s.Ganeti.Mode
}

// CheckAdopted returns an error unless the cluster runs beside a Ganeti.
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

// IsHeldFromSync reports whether sync must leave the node without the candidate role. A candidate
// from before a recovery is promoted by the master, which knows whether that is safe.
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

// beginAdoption holds the nodes that an administrator has demoted, so that a release and another
// adoption lose no hold.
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

// changeGanetiMode ignores ssh_reach, because no value suits both modes. It is changed afterwards.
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

// endAdoption gives a node that Ganeti has removed no grant back before root confirms it.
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

// recoverGanetiRecord drops the report, and has the next roles hold what the state cannot vouch for.
// The state may lack a demotion during a maintenance, so no hold ends with its maintenance.
func (d *draft) recoverGanetiRecord() {
	if d.Ganeti != nil {
		next := *d.Ganeti
		next.Recovered = true
		next.Report = GanetiReport{}
		d.Ganeti = &next
	}

	for _, n := range d.SortedNodes() {
		d.setGanetiNode(n, GanetiNode{Role: n.Ganeti.Role, Held: n.Ganeti.Held})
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

// checkGanetiRecord checks the record of a snapshot.
func (s *State) checkGanetiRecord() error {
	for _, n := range s.Nodes {
		known := n.Ganeti.Role == "" || n.Ganeti.Role == cluster.GanetiRemoved || n.IsInGanetiCluster()
		if !known || (s.Ganeti == nil && n.Ganeti != (GanetiNode{})) {
			return errors.New("a node's role in Ganeti is unknown, or there is no record of Ganeti")
		}
		if n.Ganeti.Maintenance && (!n.Ganeti.Held || s.FeatureLevel < levelMaintenance) {
			return errors.New("a node's maintenance has no hold, or is below its feature level")
		}
	}
	switch {
	case s.Ganeti == nil:
		return nil
	case s.FeatureLevel < LevelGaneti:
		return errors.New("a record of Ganeti below its feature level")
	}
	return s.Ganeti.check()
}
