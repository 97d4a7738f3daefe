package roles

import (
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/input/teamfile"
	"rolekey/masterd/state"
)

// assumedNode stands for every node that a list names, if there is no cluster to ask.
const assumedNode = "node"

// CheckTeam returns those errors of PlanTeam that do not depend on a cluster. It assumes that the
// named nodes exist, and the most permissive settings.
func CheckTeam(people []teamfile.Person, now time.Time) error {
	s := &state.State{FeatureLevel: cluster.FeatureLevel, Params: state.Params{SSHSetup: true, MinRSABits: cluster.LeastRSABits}}
	t := teamPlanner{TeamRequest: TeamRequest{People: people}, s: s, now: now}
	if err := t.checkList(); err != nil {
		return err
	}
	s.Nodes = map[cluster.NodeID]*state.Node{{}: {Name: assumedNode}}
	return t.collectRefusals(t.checkTable)
}

// checkTable assumes that the person already has what a record can keep but not get: a recipient key
// that has expired, and a scope without SSH keys.
func (t *teamPlanner) checkTable(p teamfile.Person) error {
	p.On, p.From = replaceNodes(p.On), replaceNodes(p.From)
	p, err := t.normalizeTable(p, teamfile.Person{})
	if err != nil || isSameTable(p, teamfile.Person{}) {
		return err
	}
	scope, _ := parseScope(t.s, p.On, nil) // buildRecord reports the error
	t.s.Admins = []state.Admin{{Name: p.Name, Recipient: p.Recipient, Scope: scope}}
	present := teamfile.Person{Name: p.Name, Recipient: p.Recipient}
	if scope != nil {
		present.On = p.On
	}
	if _, err := t.buildRecord(p, present); err != nil {
		return t.placeCause(p, present, err)
	}
	return nil
}

// replaceNodes returns a list with assumedNode for each well-formed reference to a node.
func replaceNodes(list []string) []string {
	list = slices.Clone(list)
	for i, text := range list {
		ref, isNode := strings.CutPrefix(text, state.OriginNode)
		_, nameErr := cluster.ParseName(ref)
		_, idErr := cluster.ParseUUID(ref)
		if isWellFormed := nameErr == nil || idErr == nil; (isNode && isWellFormed) || isRemovedNode(text) {
			list[i] = state.OriginNode + assumedNode
		}
	}
	return list
}
