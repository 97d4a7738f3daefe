package roles

import (
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/input/teamfile"
	"rolekey/masterd/state"
)

// assumedNode is a placeholder name that replaces every node in a team file when the file is checked
// without a cluster.
const assumedNode = "node"

// maxRefusedItems is the number of list items in invalid tables after which CheckTeam looks for no further
// errors. Locating an error takes several passes over its table.
const maxRefusedItems = 32768

// CheckTeam validates a team file without a cluster, by running those checks of PlanTeam that do not
// depend on one. It assumes that all referenced nodes exist and that the cluster has the most
// permissive settings.
func CheckTeam(people []teamfile.Person, now time.Time) error {
	s := &state.State{FeatureLevel: cluster.FeatureLevel, Params: state.Params{SSHSetup: true, MinRSABits: cluster.LeastRSABits}}
	t := teamPlanner{TeamRequest: TeamRequest{People: people}, s: s, now: now}
	if err := t.checkList(); err != nil {
		return err
	}
	s.Nodes = map[cluster.NodeID]*state.Node{{}: {Name: assumedNode}}

	refusedItems := 0
	return t.collectRefusals(func(p teamfile.Person) error {
		if refusedItems > maxRefusedItems {
			return nil // the file is refused already
		}

		p.On, p.From = replaceNodes(p.On), replaceNodes(p.From)
		one := t
		one.People = []teamfile.Person{p} // errors number the items as in these lists

		p.On = dropLaterNodes(p.On)
		err := one.checkTable(p)
		if err != nil {
			refusedItems += len(p.On) + len(p.From)
		}
		return err
	})
}

// dropLaterNodes returns list, a result of replaceNodes, without the placeholders after the first. A scope
// may have thousands.
func dropLaterNodes(list []string) (kept []string) {
	hasNode := false
	for _, text := range list {
		isNode := text == state.OriginNode+assumedNode
		if !isNode || !hasNode {
			kept = append(kept, text)
		}
		hasNode = hasNode || isNode
	}
	return kept
}

// checkTable validates one person's entry in a team file without a cluster. The entry's nodes must have
// been replaced with the placeholder.
//
// Some values may be kept but not newly set: an expired recipient key, and a scope for a person without
// SSH keys. To allow these values, checkTable assumes that the person already has the entry's recipient
// key and scope.
func (t *teamPlanner) checkTable(p teamfile.Person) error {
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

// replaceNodes returns a copy of list in which each well-formed node reference points to the
// placeholder assumedNode.
func replaceNodes(list []string) []string {
	list = slices.Clone(list)
	for i, text := range list {
		if isNodeReference(text) {
			list[i] = state.OriginNode + assumedNode
		}
	}
	return list
}

// isNodeReference reports whether text is a well-formed reference to a present or removed node.
func isNodeReference(text string) bool {
	if ref, ok := strings.CutPrefix(text, state.OriginNode); ok {
		if _, err := cluster.ParseName(ref); err == nil {
			return true
		}
		if _, err := cluster.ParseUUID(ref); err == nil {
			return true
		}
	}
	return isRemovedNode(text)
}
