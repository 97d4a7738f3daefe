package masterd

import (
	"context"
	"slices"

	"rolekey/internal/task"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// evictions asks each voter which nodes it has evicted, and returns all answers.
func (d *Daemon) evictions(ctx context.Context, _ *struct{}) (any, error) {
	m, err := d.running()
	if err != nil {
		return nil, err
	}

	var reply rpc.EvictionsReply
	for _, c := range m.keeper.View().Map.Candidates {
		if c.Voter {
			reply.Voters = append(reply.Voters, rpc.VoterEvictions{Node: c.UUID, Name: c.Name, Self: c.UUID == m.self.UUID})
		}
	}
	slices.SortFunc(reply.Voters, func(a, b rpc.VoterEvictions) int { return state.CompareID(a.Node, b.Node) })

	task.ForEach(reply.Voters, task.Unlimited, func(i int, _ rpc.VoterEvictions) { m.askEvictions(ctx, &reply.Voters[i]) })
	return reply, nil
}

func (m *candidate) askEvictions(ctx context.Context, v *rpc.VoterEvictions) {
	switch {
	case v.Self:
		v.Evicted = m.d.noded.Evicted()
		return
	case m.d.noded.Evicts(v.Node):
		v.Problem = "it is evicted here, and not asked"
		return
	}

	seen, err := m.peers.Ask(ctx, v.Node)
	if err != nil {
		v.Problem = err.Error()
		return
	}
	v.Evicted = seen.Evicted
}
