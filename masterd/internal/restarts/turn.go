// Package restarts decides which node may restart a systemd unit, so that a service that runs on
// several nodes loses one of them at a time. It also interprets what nodes report about their
// units. The package reads no clock and does no I/O.
package restarts

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/internal/grants"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// TurnLimit is how long a restart may take. By default, systemd gives a unit 90 seconds to stop,
// and as many to start. After this time the holder counts as down.
const TurnLimit = 4 * time.Minute

// Situation is all that the turns of one unit depend on.
type Situation struct {
	State *state.State
	Unit  string
	Seen  map[cluster.NodeID]Status
	Now   time.Time
}

// Request is a node's request for the turn.
type Request struct {
	Node   cluster.NodeID
	Urgent bool // the certificate that its service has loaded is about to expire
	// Contested is set if an urgent request has waited long for the holder. Then the holder gets no
	// further turn, so that it cannot put off TurnLimit for ever.
	Contested bool
}

func (s Situation) findTurn() state.RestartTurn { return s.State.FindRestarts(s.Unit).Turn }

// isMember reports whether a node is one of the unit's nodes. A grant that reloads the unit
// counts, because the service there is a part of the same whole. Offline nodes have no grants.
func (s Situation) isMember(id cluster.NodeID) bool {
	return slices.ContainsFunc(s.State.GrantsOf(id).Items, func(i *grants.Item) bool { return i.Unit() == s.Unit })
}

func (s Situation) isOffline(id cluster.NodeID) bool { return s.State.IsOfflineMember(id, s.Unit) }

// ListHolder returns the node whose report CheckTurn needs, if there is one.
func (s Situation) ListHolder() []cluster.NodeID {
	if t := s.findTurn(); s.State.Node(t.Node) != nil && s.Now.Sub(t.Since).Abs() < TurnLimit {
		return []cluster.NodeID{t.Node}
	}
	return nil
}

// ListNodes returns the nodes whose reports Decide and PlanOverride need, by name.
func (s Situation) ListNodes() (nodes []cluster.NodeID) {
	holder := s.ListHolder()
	for _, n := range s.State.SortedNodes() {
		if s.isMember(n.UUID) || slices.Contains(holder, n.UUID) {
			nodes = append(nodes, n.UUID)
		}
	}
	return nodes
}

// CheckTurn refuses a request while another node may be restarting the unit. Neither urgency nor
// root's override waives that.
func (s Situation) CheckTurn(r Request) (refusal rpc.RestartTurnReply, refused bool) {
	holder := s.ListHolder()
	switch {
	case s.findTurn().Node == r.Node:
		return rpc.RestartTurnReply{Reason: "the restart on another node is urgent"}, r.Contested
	case len(holder) == 0:
		return refusal, false
	}
	status := s.Seen[holder[0]]
	switch {
	case status.isUnknown(): // a node that has lost the grant, or is offline, may never answer
		return s.refuseFor(holder), s.isMember(holder[0])
	case status.isUsing(s.findTurn()):
		return rpc.RestartTurnReply{Reason: fmt.Sprintf("%s has the turn", s.State.NameOf(holder[0]))}, true
	}
	return refusal, false
}

// Decide answers a request. The caller must commit a turn before it tells the node.
func (s Situation) Decide(r Request) rpc.RestartTurnReply {
	if refusal, refused := s.CheckTurn(r); refused {
		return refusal
	}
	// The restart of a unit that does not serve takes nothing away. It may be what the others need
	// to come up.
	if r.Urgent || s.Seen[r.Node].isDown() {
		return rpc.RestartTurnReply{Granted: true}
	}
	if obstacles := s.listObstaclesOf(r.Node); len(obstacles) > 0 {
		return s.refuseFor(obstacles)
	}
	return rpc.RestartTurnReply{Granted: true}
}

// listObstaclesOf returns the other nodes that the restart on a node waits for.
func (s Situation) listObstaclesOf(node cluster.NodeID) []cluster.NodeID {
	ignored := s.listIgnored(node)
	return slices.DeleteFunc(s.listObstacles(), func(id cluster.NodeID) bool { return id == node || slices.Contains(ignored, id) })
}

// DescribeBlock says why a node's request for the turn would be refused as blocked, or returns "".
func (s Situation) DescribeBlock(node cluster.NodeID) string {
	if !s.Decide(Request{Node: node}).Blocked {
		return ""
	}
	return s.describeObstacles(s.listObstaclesOf(node))
}

// IsBlocked reports whether the state of the unit on other nodes keeps a node from getting the turn.
func (s Situation) IsBlocked(node cluster.NodeID) bool {
	return slices.ContainsFunc(s.listObstacles(), func(id cluster.NodeID) bool { return id != node })
}

// PlanTurn returns the command that gives a node the turn.
func (s Situation) PlanTurn(node cluster.NodeID) state.RestartTurnChange {
	return state.RestartTurnChange{Unit: s.Unit, Node: node, Due: s.Seen[node].Since, After: s.findTurn().Number}
}

// listObstacles returns the unit's nodes on which it is down or unknown, and a holder that has not
// finished its restart. An offline node has lost its files, so the service lacks that member.
func (s Situation) listObstacles() (nodes []cluster.NodeID) {
	turn := s.findTurn()
	for _, n := range s.State.SortedNodes() {
		status := s.Seen[n.UUID]
		unfinished := n.UUID == turn.Node && status.Restart && status.Since == turn.Due
		if s.isOffline(n.UUID) || (s.isMember(n.UUID) && (status.State != rpc.ServiceActive || unfinished)) {
			nodes = append(nodes, n.UUID)
		}
	}
	return nodes
}

// listIgnored returns the nodes that root lets the present restart of a node ignore.
func (s Situation) listIgnored(id cluster.NodeID) []cluster.NodeID {
	o := s.State.FindRestarts(s.Unit).Override
	status := s.Seen[id]
	if status.Restart && slices.Contains(o.Due, state.DueRestart{Node: id, Since: status.Since}) {
		return o.Ignored
	}
	return o.Offline
}

// maxNamed is how many nodes a refusal names.
const maxNamed = 3

func (s Situation) refuseFor(obstacles []cluster.NodeID) rpc.RestartTurnReply {
	reason := s.describeObstacles(obstacles) + "; to restart regardless, on the master: " + FormatOverride(s.Unit)
	return rpc.RestartTurnReply{Blocked: true, Reason: reason}
}

func (s Situation) describeObstacles(obstacles []cluster.NodeID) string {
	var texts []string
	for _, id := range obstacles[:min(len(obstacles), maxNamed)] {
		texts = append(texts, s.DescribeObstacle(id))
	}
	if more := len(obstacles) - maxNamed; more > 0 {
		texts = append(texts, fmt.Sprintf("likewise on %d more nodes", more))
	}
	return strings.Join(texts, "; ")
}

// DescribeObstacle says why restarts wait for a node.
func (s Situation) DescribeObstacle(id cluster.NodeID) string {
	if s.isOffline(id) {
		return fmt.Sprintf("%s, which a grant of the unit selects, is offline", s.State.NameOf(id))
	}
	if text, ok := stateTexts[s.Seen[id].State]; ok {
		return fmt.Sprintf("the unit %s on %s", text, s.State.NameOf(id))
	}
	return fmt.Sprintf("%s does not say whether the unit runs", s.State.NameOf(id))
}

// FormatOverride returns root's command for a unit. A valid name has no special character for a
// shell but the backslash.
func FormatOverride(unit string) string {
	return "gnt-cluster grants allow-restart " + strings.ReplaceAll(unit, `\`, `\\`)
}

// AdviseOverride returns the remedy for the blocked restarts of a unit.
func AdviseOverride(unit string) finding.Remedy {
	return finding.RunInCluster(FormatOverride(unit)).WithCondition("to restart it although it is down or unknown on another node")
}

// PlanOverride returns the override for the restarts that are due and wait for another node. It
// ignores only the present obstacles, so a unit that does not return from its restart stops the rest.
func (s Situation) PlanOverride() (o state.RestartOverride) {
	obstacles := s.listObstacles()
	if holder := s.ListHolder(); len(holder) > 0 && s.Seen[holder[0]].isUsing(s.findTurn()) {
		obstacles = slices.DeleteFunc(obstacles, func(id cluster.NodeID) bool { return id == holder[0] }) // it has not failed
	}
	for _, id := range s.ListNodes() {
		waits := slices.ContainsFunc(obstacles, func(other cluster.NodeID) bool { return other != id })
		if status := s.Seen[id]; status.Restart && waits && s.State.CheckRestart(id, s.Unit) == nil {
			o.Due = append(o.Due, state.DueRestart{Node: id, Since: status.Since})
			o.Ignored = obstacles
		}
	}
	for _, id := range o.Ignored {
		if s.isOffline(id) {
			o.Offline = append(o.Offline, id)
		}
	}
	return o
}
