// Package restarts decides which node may restart a systemd unit, so that a service that runs on
// several nodes is down on only one of them at a time. It also interprets what nodes report about their
// units. The package reads no clock and does no I/O.
//
// A restart permit is the master's permission for one node, the holder, to restart a unit. A part of a
// grant is a piece of its content that a service loads: the root certificates, the certificate, the
// revocation list, or the value of a secret or file.
package restarts

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/report/finding"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// PermitLimit is how long a restart may take before the unit is treated as down on the restarting node.
// By default, systemd gives a unit 90 seconds to stop and another 90 to start.
const PermitLimit = 4 * time.Minute

// Situation holds the inputs for deciding which node may restart one unit.
type Situation struct {
	State *state.State
	Unit  string
	Seen  map[cluster.NodeID]Status
	Now   time.Time
}

// Request is a node's request for a unit's restart permit.
type Request struct {
	Node cluster.NodeID
	// Urgent lets the node restart the unit even if the unit is down on other nodes. It is set if the
	// service's loaded certificate is about to expire. The master also sets it for a demoted node whose
	// service a CA rotation would otherwise cut off.
	Urgent bool

	// Contested is set if one node holds the unit's restart permit, and has kept an urgent request
	// waiting for at least PermitLimit. The holder is then refused a new permit, so that it cannot reset
	// its timeout indefinitely.
	Contested bool
}

func (s Situation) findPermit() state.RestartPermit { return s.State.FindRestarts(s.Unit).Permit }

// isMember reports whether node id has a grant for the unit. This includes grants that only reload the
// unit, because that node still runs an instance of the same service. Offline nodes have no grants.
func (s Situation) isMember(id cluster.NodeID) bool {
	return slices.ContainsFunc(s.State.GrantsOf(id).Items, func(i *grants.Item) bool { return i.Unit() == s.Unit })
}

func (s Situation) isOffline(id cluster.NodeID) bool { return s.State.IsOfflineMember(id, s.Unit) }

// ListHolder returns the node that holds the unit's restart permit, or nil if there is no unexpired permit.
// CheckPermit needs this node's report.
func (s Situation) ListHolder() []cluster.NodeID {
	if t := s.findPermit(); s.State.Node(t.Node) != nil && s.Now.Sub(t.Since).Abs() < PermitLimit {
		return []cluster.NodeID{t.Node}
	}
	return nil
}

// ListNodes returns the nodes whose reports Decide and PlanOverride need, sorted by name.
func (s Situation) ListNodes() (nodes []cluster.NodeID) {
	holder := s.ListHolder()
	for _, n := range s.State.SortedNodes() {
		if s.isMember(n.UUID) || slices.Contains(holder, n.UUID) {
			nodes = append(nodes, n.UUID)
		}
	}
	return nodes
}

// CheckPermit refuses a restart request while another node may be restarting the unit. This applies even
// to urgent requests, and in spite of an administrator's override.
func (s Situation) CheckPermit(r Request) (refusal rpc.RestartTurnReply, refused bool) {
	holder := s.ListHolder()
	switch {
	case s.findPermit().Node == r.Node:
		return rpc.RestartTurnReply{Reason: "the restart on another node is urgent"}, r.Contested
	case len(holder) == 0:
		return refusal, false
	}

	status := s.Seen[holder[0]]
	switch {
	case status.isUnknown():
		// Wait for the node that holds the restart permit only if it still has a grant for the unit. A
		// node that has lost the grant or is offline may never answer.
		return s.refuseFor(holder), s.isMember(holder[0])
	case status.isUsing(s.findPermit()):
		return rpc.RestartTurnReply{Reason: fmt.Sprintf("%s has the turn", s.State.NameOf(holder[0]))}, true
	}
	return refusal, false
}

// Decide grants or refuses a request to restart the unit. If the request is granted, the caller must
// commit the restart permit (see PlanPermit) before it replies to the node.
func (s Situation) Decide(r Request) rpc.RestartTurnReply {
	if refusal, refused := s.CheckPermit(r); refused {
		return refusal
	}
	// Restarting a unit that is already down cannot reduce availability. The restart may even be what
	// the other nodes' instances need in order to start.
	if r.Urgent || s.Seen[r.Node].isDown() {
		return rpc.RestartTurnReply{Granted: true}
	}
	if obstacles := s.listObstaclesOf(r.Node); len(obstacles) > 0 {
		return s.refuseFor(obstacles)
	}
	return rpc.RestartTurnReply{Granted: true}
}

// listObstaclesOf returns the other nodes that keep the given node from restarting the unit.
func (s Situation) listObstaclesOf(node cluster.NodeID) []cluster.NodeID {
	ignored := s.listIgnored(node)
	return slices.DeleteFunc(s.listObstacles(), func(id cluster.NodeID) bool { return id == node || slices.Contains(ignored, id) })
}

// DescribeBlock explains which other nodes block a restart of the unit on node. It returns "" if the
// restart is not blocked.
func (s Situation) DescribeBlock(node cluster.NodeID) string {
	if !s.Decide(Request{Node: node}).Blocked {
		return ""
	}
	return s.describeObstacles(s.listObstaclesOf(node))
}

// IsBlocked reports whether the unit's state on other nodes is a reason to delay a restart on the given
// node. Unlike Decide, it allows for no exceptions, such as an administrator's override.
func (s Situation) IsBlocked(node cluster.NodeID) bool {
	return slices.ContainsFunc(s.listObstacles(), func(id cluster.NodeID) bool { return id != node })
}

// PlanPermit returns the raft command that gives node the permit to restart the unit.
func (s Situation) PlanPermit(node cluster.NodeID) state.RestartPermitChange {
	return state.RestartPermitChange{Unit: s.Unit, Node: node, Due: s.Seen[node].Since, After: s.findPermit().Number}
}

// listObstacles returns the nodes that keep other nodes from restarting the unit. A node is listed if
// its instance of the unit is down, is in an unknown state, or has not finished restarting.
//
// An offline node is listed if it would run the unit when online. Such a node has lost the files of its
// grants, so the service is already missing that instance.
func (s Situation) listObstacles() (nodes []cluster.NodeID) {
	permit := s.findPermit()
	for _, n := range s.State.SortedNodes() {
		status := s.Seen[n.UUID]
		unfinished := n.UUID == permit.Node && status.Restart && status.Since == permit.Due
		if s.isOffline(n.UUID) || (s.isMember(n.UUID) && (status.State != rpc.ServiceActive || unfinished)) {
			nodes = append(nodes, n.UUID)
		}
	}
	return nodes
}

// listIgnored returns the nodes that do not block the pending restart on node id, because the
// administrator has overridden them with gnt-cluster grants allow-restart.
func (s Situation) listIgnored(id cluster.NodeID) []cluster.NodeID {
	o := s.State.FindRestarts(s.Unit).Override
	status := s.Seen[id]
	if status.Restart && slices.Contains(o.Due, state.DueRestart{Node: id, Since: status.Since}) {
		return o.Ignored
	}
	return o.Offline
}

// maxNamed is the maximum number of blocking nodes that are listed by name when a restart is refused.
const maxNamed = 3

func (s Situation) refuseFor(obstacles []cluster.NodeID) rpc.RestartTurnReply {
	reason := s.describeObstacles(obstacles) + "; if you accept an outage, on the master: " + FormatOverride(s.Unit)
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

// DescribeObstacle explains why node id blocks restarts of the unit on other nodes.
func (s Situation) DescribeObstacle(id cluster.NodeID) string {
	if s.isOffline(id) {
		return fmt.Sprintf("%s, which a grant of the unit selects, is offline", s.State.NameOf(id))
	}
	if seen := s.Seen[id]; seen.Died && seen.State == rpc.ServiceStopped {
		return fmt.Sprintf("the unit is down on %s since its last reload or restart", s.State.NameOf(id))
	}
	if text, ok := stateTexts[s.Seen[id].State]; ok {
		return fmt.Sprintf("the unit %s on %s", text, s.State.NameOf(id))
	}
	return fmt.Sprintf("%s does not say whether the unit runs", s.State.NameOf(id))
}

// FormatOverride returns the shell command with which the administrator allows the blocked restarts of
// unit. Only backslashes are escaped, because a valid unit name contains no other shell metacharacters.
func FormatOverride(unit string) string {
	return "gnt-cluster grants allow-restart " + strings.ReplaceAll(unit, `\`, `\\`)
}

// AdviseOverride returns the remedy for the blocked restarts of a unit.
func AdviseOverride(unit string) finding.Remedy {
	return finding.RunInCluster(FormatOverride(unit)).WithCondition("if you accept an outage, to restart it although it is down or unknown on another node")
}

// PlanOverride returns an override that allows the pending restarts that other nodes are blocking. The
// override ignores only the nodes that are blocking at this moment, so a unit that fails to come back
// from its restart still stops the remaining restarts.
func (s Situation) PlanOverride() (o state.RestartOverride) {
	obstacles := s.listObstacles()
	if holder := s.ListHolder(); len(holder) > 0 && s.Seen[holder[0]].isUsing(s.findPermit()) {
		// Do not override the node that is restarting the unit right now, since it has not failed.
		obstacles = slices.DeleteFunc(obstacles, func(id cluster.NodeID) bool { return id == holder[0] })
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
