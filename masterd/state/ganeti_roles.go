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

	// Replaces is set to the currently stored serial number if the administrator accepts an
	// older configuration. Otherwise it is zero.
	Replaces int64 `json:"replaces,omitempty"`

	// Older says that the configuration is older than the stored one, and sets Ganeti.Older.
	Older bool `json:"older,omitempty"`

	// Versions identifies each node's entry in the configuration.
	Versions map[cluster.Name]cluster.GanetiVersion `json:"versions,omitempty"`
}

func (c *GanetiRoles) level() int {
	switch {
	case c.Older || len(c.Versions) > 0:
		return LevelGanetiRegression
	case c.Replaces != 0:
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
	if err := c.checkVersions(); err != nil {
		return err
	}

	next := *d.Ganeti
	next.Recovered = false
	next.Older = (next.Older || c.Older) && c.Replaces == 0
	if !next.Older || c.Serial > next.Serial {
		next.Serial = c.Serial
	}

	mayLackDemotion := d.Ganeti.Recovered || next.Older || c.Replaces != 0
	for _, n := range d.SortedNodes() {
		d.storeGanetiRole(n, roles[n.Name], c.Versions[n.Name], mayLackDemotion)
	}

	d.Ganeti = &next
	// The roles come from Ganeti, even if the administrator sends them. A local change would count as
	// the administrator's approval of the grants that nodes gain by it, so treat this change as one
	// over the remote API.
	d.remote = true
	return nil
}

// checkSource checks that the roles come from the right Ganeti cluster. It also refuses a Ganeti
// configuration with a lower serial number than the stored one, unless the administrator accepts it
// or only its demotions are copied. The same configuration may be sent twice, because nodes may have
// joined this cluster in between.
func (c *GanetiRoles) checkSource(s *State) error {
	if err := s.CheckAdopted(); err != nil {
		return err
	}
	copiesOnlyDemotions := (c.Older || s.Ganeti.Older) && c.Replaces == 0
	isAccepted := (c.Replaces == s.Ganeti.Serial || copiesOnlyDemotions) && c.Serial >= 0
	if err := s.Ganeti.checkUUID(c.UUID); err != nil || c.Serial >= s.Ganeti.Serial || isAccepted {
		return err
	}
	return conflict("Ganeti's configuration %d is older than the stored one, %d", c.Serial, s.Ganeti.Serial).
		WithHint("on Ganeti's present master: rolekey ganeti status")
}

func (c *GanetiRoles) checkVersions() error {
	for _, v := range c.Versions {
		if !ganetiUUID().MatchString(v.UUID) || v.Serial < 0 {
			return badFormat("a node's version has an invalid UUID or a negative serial number")
		}
	}
	return nil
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
// configuration does not contain the node.
//
// mayLackDemotion says that this state or Ganeti's configuration is old, and may lack a demotion. A
// node that is a candidate only in Ganeti may then have been demoted on purpose, so "rolekey ganeti
// sync" is forbidden to promote that node. The exception is a node that has lost the role only by a
// recovery or by being set offline (Node.WasCandidate).
func (d *draft) storeGanetiRole(n *Node, role cluster.GanetiRole, version cluster.GanetiVersion, mayLackDemotion bool) {
	if role == "" && n.Ganeti.Role != "" {
		role = cluster.GanetiRemoved
	}
	next := *n
	next.Ganeti.Role = role
	if role != cluster.GanetiRemoved {
		next.Ganeti.Version = version
	}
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
	case s.Ganeti.Older:
		return conflict("Ganeti's configuration went back to an older version, so sync promotes no node").
			WithHint("on a master candidate, as root: rolekey ganeti sync --accept-older")
	case n.IsHeldFromSync():
		return conflict("node %s lost its role in Rolekey, so sync does not promote it", n.Name).WithHint("%s", FormatHeldRemedy(n))
	}
	return nil
}

// FormatHeldRemedy returns a hint for a node that "rolekey ganeti sync" is forbidden to promote. The
// hint lists the commands with which the administrator can promote the node. These commands also clear
// GanetiNode.Held.
func FormatHeldRemedy(n *Node) string {
	const condition = "if you trust the node, on Rolekey's master, as root: "
	promote := "rolekey node modify --master-candidate=yes " + string(n.Name)
	if !n.Flags.MasterCapable {
		return condition + "rolekey node modify --master-capable=yes " + string(n.Name) + "; " + promote
	}
	return condition + promote
}

// followGanetiHold applies c.Held, the flag that forbids "rolekey ganeti sync" to promote a node. n is
// a modifiable copy of the node as it was before the change.
//
// If c is a change of flags that the sync itself requested, followGanetiHold instead checks that the
// change is still allowed. The stored Ganeti roles may have changed since the sync's job was planned.
func (c *NodeChange) followGanetiHold(d *draft, n *Node) error {
	if d.actor == GanetiSyncActor && c.Flags != nil {
		return d.CheckSyncRole(n, c.Flags.Apply(n.Flags).MasterCandidate)
	}
	if d.Ganeti != nil && c.Held != nil {
		n.Ganeti.setHold(*c.Held, c.Maintenance)
	}
	return nil
}

// setHold sets or clears g.Held, which forbids "rolekey ganeti sync" to promote the node. byMaintenance
// says that the node is entering or leaving maintenance (drained or offline). Such a call does nothing
// if g.Held is already set for another reason.
func (g *GanetiNode) setHold(held, byMaintenance bool) {
	if byMaintenance && g.Held && !g.Maintenance {
		return
	}

	g.Held = held
	g.Maintenance = held && byMaintenance
}

// IsSyncDemotion reports whether a job with the given requester and operations is a demotion by
// "rolekey ganeti sync". Ganeti has already demoted the node, so such a job is accepted even if the
// queue is drained. The job waits only for earlier demotions of this kind, and for changes by root on
// the master.
func IsSyncDemotion(actor string, ops []opcode.Request) bool {
	return actor == GanetiSyncActor && len(ops) == 1 && ops[0].TakesRole() && !ops[0].DryRun
}

// IsSyncDemotion reports whether the job is a demotion that "rolekey ganeti sync" requested.
func (j *Job) IsSyncDemotion() bool {
	return j.Actor == GanetiSyncActor && IsSyncDemotion(j.Actor, ParseRequests(j.Ops))
}
