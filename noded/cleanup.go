package noded

import (
	"context"
	"errors"
	"slices"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/noded/logins"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// serveDisableLines comments out authorized_keys lines that contain a person's revoked key. It applies
// only to lines that were added outside Rolekey. It then closes the SSH connections made with the keys
// in those lines.
func (m *member) serveDisableLines(ctx context.Context, q *rpc.Request) (any, error) {
	var req rpc.DisableLinesRequest
	if err := q.Decode(&req); err != nil {
		return nil, err
	}

	var reply rpc.DisableLinesReply
	err := rpc.Effect(ctx, func() (err error) {
		reply, err = m.ssh.DisableLines(ctx, m.view(), &req)
		return err
	})

	if err == nil && !req.DryRun {
		reply.Problems = append(reply.Problems, m.endConnectionsOfLines(ctx, reply.Lines)...)
	}
	return reply, err
}

// endConnectionsOfLines closes the SSH connections that use the keys in the given authorized_keys
// lines. The lines have just been disabled; until then, a removed person could still log in through
// them. If a line is marked as Skipped, sshd still accepts its key, so connections with that key stay
// open.
func (m *member) endConnectionsOfLines(ctx context.Context, lines []rpc.DisabledLine) (problems []string) {
	var refused sshkeys.Person
	for _, l := range lines {
		if !slices.ContainsFunc(lines, func(o rpc.DisabledLine) bool { return o.Skipped != "" && o.Key.Equal(l.Key) }) {
			refused.Keys = append(refused.Keys, l.Key)
		}
	}
	if len(refused.Keys) == 0 {
		return nil
	}

	m.logins.RevokePeople([]sshkeys.Person{refused}, nil)
	if err := errors.Join(m.upkeep.Authorize(ctx), m.logins.EndAllRevoked(ctx)); err != nil {
		return []string{"connections with these keys may remain: " + err.Error()}
	}
	return nil
}

// serveKillLeftovers kills the processes left running by SSH sessions of revoked keys. It skips keys
// that the map still authorizes on this node. A dry run does not skip any key, so that it can preview a
// future revocation.
func (m *member) serveKillLeftovers(ctx context.Context, q *rpc.Request) (any, error) {
	var req rpc.KillLeftoversRequest
	if err := q.Decode(&req); err != nil {
		return nil, err
	}

	v := m.view()
	var refused []string
	req.Keys = slices.DeleteFunc(req.Keys, func(key string) bool {
		listed := !req.DryRun && isListedFor(v, m.id.Node, key)
		if listed {
			refused = append(refused, "map "+v.At().String()+" lists the key "+key+", so its processes stay")
		}
		return listed
	})

	var reply rpc.KillLeftoversReply
	err := rpc.Effect(ctx, func() error {
		reply = m.logins.KillLeftovers(ctx, req)
		return nil
	})
	reply.Problems = append(refused, reply.Problems...)
	return reply, err
}

// isListedFor reports whether the map lists the key for a candidate, or for a person on this node.
func isListedFor(v *candmap.View, node cluster.NodeID, fingerprint string) bool {
	return v.Map != nil && findOwnerAmong(v.Map.ListPeopleOn(node), v.Map.Candidates, fingerprint) != logins.Owner{}
}
