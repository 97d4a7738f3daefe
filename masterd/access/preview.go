package access

import (
	"slices"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// AssumeEnforced predicts the Input that would result if the given state replaced the current one.
//
// The prediction is optimistic about nodes that respond and enforce the current map. Each such node is
// assumed to enforce the new map, and to close the affected connections that it can identify. With
// autolock, the node is also assumed to lock its disk with the new state's keys, unless its masterd is
// still waiting to be unlocked.
func (in Input) AssumeEnforced(next *state.State) Input {
	out := Input{
		State:       next,
		Revocations: next.ListRevocations(),
		Nodes:       map[cluster.NodeID]Node{},
		RootKeys:    in.RootKeys,
		Unrecorded:  in.Unrecorded,
		Rotations:   in.Rotations,
		Now:         in.Now,
		Clocks:      in.Clocks,
	}

	version := next.Head().Version
	for id, n := range in.Nodes {
		followsMap := n.Answers && n.Enforces && n.Ack.Version == in.State.Head().Version
		if followsMap {
			n.Ack.Version = version
			n.Report = n.Report.assumeEnforced(version)
			if !n.Ack.MasterdLocked {
				n.Generation = next.Lock.Generation
			}
		}
		out.Nodes[id] = n
	}
	return out
}

func (r *Report) assumeEnforced(version cluster.Version) *Report {
	if r == nil {
		return nil
	}
	c := *r
	c.enforced = version
	c.Logins.Connections = slices.DeleteFunc(slices.Clone(r.Logins.Connections), func(c rpc.SSHConnection) bool {
		return !isUnidentified(c)
	})
	return &c
}
