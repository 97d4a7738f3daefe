package release

import (
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/ganeti"
)

func TestRegularNodeCannotHaveAPersonsKeyRetired(t *testing.T) {
	w := newAdoptedWorld(t)
	w.Machine(node4).Retired = append(w.Machine(node4).Retired, emergencyLine)
	w.finish(Options{})
	w.requireGanetiKeys()
}

func TestCandidateThatRolekeyHasRemovedGetsNoKeys(t *testing.T) {
	w := newAdoptedWorld(t)
	for _, n := range selectNodes(w.Config.Nodes, func(n ganeti.Node) bool { return n.Candidate && n.Name != node2 }) {
		w.record.Nodes = append(w.record.Nodes, wire.GanetiNode{Name: n.Name, Role: cluster.GanetiCandidate})
	}
	w.requireError(string(node2) + " is a candidate in Ganeti, but not in Rolekey's record")
	w.requireOnlyCalls()
	w.findNode(node2).Candidate = false
	w.finish(Options{})
}

func TestUnknownHoldsAreNamed(t *testing.T) {
	w := newAdoptedWorld(t)
	w.noMajority = true
	w.requireOpen(Options{DryRun: true}, "", "could not be turned off")
	w.requirePrinted("also one that root has demoted or removed in Rolekey")
}

func TestAdoptionOutlastsAnUncopiedDemotion(t *testing.T) {
	w := newAdoptedWorld(t)
	for _, n := range selectNodes(w.Config.Nodes, func(n ganeti.Node) bool { return n.Candidate || n.Name == node3 }) {
		w.record.Nodes = append(w.record.Nodes, wire.GanetiNode{Name: n.Name, Role: cluster.GanetiCandidate})
	}
	w.requireOpen(Options{}, node3, "has not copied")
	w.record.Nodes[2].Role = cluster.GanetiRegular
	w.finish(Options{})
	w.requireReleased(Options{})
}
