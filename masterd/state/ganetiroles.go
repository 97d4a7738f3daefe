package state

import (
	"slices"

	"rolekey/cluster"
	"rolekey/masterd/opcode"
)

// GanetiSyncActor is recorded as the requester of the changes that "rolekey ganeti sync" makes. It is
// treated as a user of the remote API.
const GanetiSyncActor = "ganeti sync" + remoteSuffix

// GanetiRoles stores the roles that the nodes have in one version of Ganeti's configuration. It does
// not change the nodes' flags.
type GanetiRoles struct {
	UUID       string         `json:"uuid"`
	Serial     int64          `json:"serial"`
	Candidates []cluster.Name `json:"candidates"`
	Regular    []cluster.Name `json:"regular,omitempty"`

	// Replaces is set to the currently stored serial number if the administrator accepts a
	// configuration with a lower Serial. Otherwise it is zero.
	Replaces int64 `json:"replaces,omitempty"`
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
	// The roles come from Ganeti, whoever sends them. Treat the change as remote, so that it is not
	// taken as the administrator's confirmation of any grant.
	d.remote = true
	return nil
}

// checkSource checks that the roles come from the adopted Ganeti cluster, and that their configuration
// is not older than the stored one, unless c.Replaces allows that. The same serial number is accepted
// again, because nodes may have joined this cluster since it was stored.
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

// storeGanetiRole records the role that n has in Ganeti. An empty role means that Ganeti's
// configuration does not contain the node. mayLackDemotion says that the state or the configuration is
// old, and may have missed a demotion. In that case, a node that is a candidate in Ganeti but was not
// one here is barred from promotion by the sync.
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

// CheckSyncRole returns an error unless the stored Ganeti roles allow "rolekey ganeti sync" to make n a
// master candidate or, if candidate is false, a regular node.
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

// FormatHeldRemedy returns a hint with the commands by which the administrator promotes n, a node that
// the Ganeti sync is barred from promoting. They also lift that bar.
func FormatHeldRemedy(n *Node) string {
	promote := "rolekey node modify --master-candidate=yes " + string(n.Name)
	if !n.Flags.MasterCapable {
		promote = "rolekey node modify --master-capable=yes " + string(n.Name) + "; " + promote
	}
	return "on Rolekey's master, as root: " + promote
}

// followGanetiHold applies c.Held to n, a modifiable copy of the node as it was before the change. If
// the Ganeti sync changes the node's flags, it instead checks that the change is still allowed, because
// the stored roles may have changed since the sync's job was planned.
func (c *NodeChange) followGanetiHold(d *draft, n *Node) error {
	if d.actor == GanetiSyncActor && c.Flags != nil {
		return d.CheckSyncRole(n, c.Flags.Apply(n.Flags).MasterCandidate)
	}
	if d.Ganeti != nil && c.Held != nil {
		n.Ganeti.setHold(*c.Held, c.Maintenance)
	}
	return nil
}

// setHold sets or clears g.Held. byMaintenance says that the cause is the start or the end of a
// maintenance; such a call does nothing if the node is already held for another reason.
func (g *GanetiNode) setHold(held, byMaintenance bool) {
	if byMaintenance && g.Held && !g.Maintenance {
		return
	}

	g.Held = held
	g.Maintenance = held && byMaintenance
}

// IsSyncDemotion reports whether ops, requested by actor, is a demotion by "rolekey ganeti sync".
// Ganeti has already made that decision, so the job is accepted even if the queue is drained, and only
// changes by root on the master run before it.
func IsSyncDemotion(actor string, ops []opcode.Request) bool {
	return actor == GanetiSyncActor && len(ops) == 1 && ops[0].TakesRole() && !ops[0].DryRun
}

// IsSyncDemotion reports whether the job is a demotion that "rolekey ganeti sync" requested.
func (j *Job) IsSyncDemotion() bool {
	return j.Actor == GanetiSyncActor && IsSyncDemotion(j.Actor, ParseRequests(j.Ops))
}
