package state

import (
	"slices"

	"rolekey/cluster"
	"rolekey/masterd/opcode"
)

// GanetiSyncActor is the actor of "rolekey ganeti sync". It counts as a user of the remote API.
const GanetiSyncActor = "ganeti sync" + remoteSuffix

// GanetiRoles stores the roles of one configuration of Ganeti. It changes no flag of a node.
type GanetiRoles struct {
	UUID       string         `json:"uuid"`
	Serial     int64          `json:"serial"`
	Candidates []cluster.Name `json:"candidates"`
	Regular    []cluster.Name `json:"regular,omitempty"`
	Replaces   int64          `json:"replaces,omitempty"` // the stored serial number, if root accepts a lower one
}

func (c *GanetiRoles) level() int {
	if c.Replaces != 0 {
		return LevelOlderGaneti
	}
	return LevelGaneti
}

func (c *GanetiRoles) apply(d *draft) error {
	if c.Replaces != 0 && !isRootActor(d.actor) {
		return cluster.Errorf(cluster.CodeForbidden, "only root accepts an older configuration of Ganeti")
	}
	if err := c.checkSource(d.State); err != nil {
		return err
	}
	roles, err := c.indexRoles()
	if err != nil {
		return err
	}
	for _, n := range d.SortedNodes() {
		d.storeGanetiRole(n, roles[n.Name], d.Ganeti.Recovered || c.Replaces != 0)
	}
	next := *d.Ganeti
	next.Serial = c.Serial
	next.Recovered = false
	d.Ganeti = &next
	d.remote = true // whoever sends the roles, they are Ganeti's, and confirm no grant
	return nil
}

// checkSource accepts an equal serial number, because members may have joined since.
func (c *GanetiRoles) checkSource(s *State) error {
	if err := s.CheckAdopted(); err != nil {
		return err
	}
	isAccepted := c.Replaces == s.Ganeti.Serial && c.Serial >= 0
	if err := s.Ganeti.checkUUID(c.UUID); err != nil || c.Serial >= s.Ganeti.Serial || isAccepted {
		return err
	}
	return conflict("Ganeti's configuration %d is older than the stored one, %d", c.Serial, s.Ganeti.Serial).
		WithHint("on Ganeti's present master: rolekey ganeti status")
}

func (c *GanetiRoles) indexRoles() (map[cluster.Name]cluster.GanetiRole, error) {
	if len(c.Candidates) == 0 {
		return nil, badFormat("Ganeti's configuration has no master candidate")
	}
	roles := map[cluster.Name]cluster.GanetiRole{}
	for i, name := range slices.Concat(c.Candidates, c.Regular) {
		if roles[name] != "" {
			return nil, badFormat("node %s is listed twice", name)
		}
		roles[name] = cluster.GanetiRegular
		if i < len(c.Candidates) {
			roles[name] = cluster.GanetiCandidate
		}
	}
	return roles, nil
}

// storeGanetiRole stores the role of a member; empty: Ganeti's configuration lacks it. If the
// state or the configuration may lack a demotion, it holds a candidate of Ganeti's that was none here.
func (d *draft) storeGanetiRole(n *Node, role cluster.GanetiRole, mayLackDemotion bool) {
	if role == "" && n.Ganeti.Role != "" {
		role = cluster.GanetiRemoved
	}
	next := *n
	next.Ganeti.Role = role
	next.WasCandidate = n.WasCandidate && role == cluster.GanetiCandidate
	if mayLackDemotion && role == cluster.GanetiCandidate && !n.Flags.MasterCandidate && !n.WasCandidate {
		next.Ganeti.setHold(true, false)
	}
	if next.Ganeti != n.Ganeti || next.WasCandidate != n.WasCandidate {
		d.putNode(&next)
	}
}

// CheckSyncRole returns an error unless the record lets sync make a node a candidate, or a regular one.
func (s *State) CheckSyncRole(n *Node, candidate bool) error {
	switch err := s.CheckAdopted(); {
	case err != nil:
		return err
	case candidate != (n.Ganeti.Role == cluster.GanetiCandidate):
		return conflict("the stored roles of Ganeti do not ask for this change of node %s", n.Name).WithHint("on Ganeti's master: rolekey ganeti sync")
	case !candidate || n.Flags.MasterCandidate:
		return nil
	case s.Ganeti.Recovered:
		return conflict("Ganeti's roles have not been stored since the recovery").WithHint("on Ganeti's master: rolekey ganeti sync")
	case n.IsHeldFromSync():
		return conflict("node %s lost its role in Rolekey, so sync does not promote it", n.Name).WithHint("%s", FormatHeldRemedy(n))
	}
	return nil
}

// FormatHeldRemedy returns the commands with which root promotes a node and ends its hold.
func FormatHeldRemedy(n *Node) string {
	promote := "rolekey node modify --master-candidate=yes " + string(n.Name)
	if !n.Flags.MasterCapable {
		promote = "rolekey node modify --master-capable=yes " + string(n.Name) + "; " + promote
	}
	return "on Rolekey's master, as root: " + promote
}

// followGanetiHold applies the hold to n, a copy of the unchanged node. The roles may have changed
// since sync's job was planned.
func (c *NodeChange) followGanetiHold(d *draft, n *Node) error {
	if d.actor == GanetiSyncActor && c.Flags != nil {
		return d.CheckSyncRole(n, c.Flags.Apply(n.Flags).MasterCandidate)
	}
	if d.Ganeti != nil && c.Held != nil {
		n.Ganeti.setHold(*c.Held, c.Maintenance)
	}
	return nil
}

// setHold begins or ends a hold. A maintenance neither replaces nor ends a hold that has another cause.
func (g *GanetiNode) setHold(held, byMaintenance bool) {
	if byMaintenance && g.Held && !g.Maintenance {
		return
	}

	g.Held = held
	g.Maintenance = held && byMaintenance
}

// IsSyncDemotion reports whether these operations are a demotion by sync. Ganeti has made that
// decision already, so it passes a drained queue, and only root's own changes go before it.
func IsSyncDemotion(actor string, ops []opcode.Request) bool {
	return actor == GanetiSyncActor && len(ops) == 1 && ops[0].TakesRole() && !ops[0].DryRun
}

// IsSyncDemotion reports whether the job is a demotion by sync.
func (j *Job) IsSyncDemotion() bool {
	return j.Actor == GanetiSyncActor && IsSyncDemotion(j.Actor, ParseRequests(j.Ops))
}
