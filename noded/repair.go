package noded

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/noded/check"
	"rolekey/rpc"
)

// repairTimeout is how long a repair waits for the files granted to services to be restored, which may
// require calling the master. It also limits the wait for masterd to rewrite its keys.
const repairTimeout = 10 * time.Second

// repair handles a request to repair this node's files. It rewrites the SSH files, the files derived
// from the map and roster, and damaged files that are needed at startup. It also corrects the
// permissions of private files. The request supplies no file content.
func (m *member) repair(ctx context.Context, q *rpc.Request) (any, error) {
	var req struct{}
	if err := q.Decode(&req); err != nil {
		return nil, err
	}
	reply := rpc.RepairReply{Done: []string{}}
	err := rpc.Effect(ctx, func() error {
		m.repairFiles(ctx, m.keeper.View(), &reply)
		return nil
	})
	return reply, err
}

func (m *member) repairFiles(ctx context.Context, v *candmap.View, reply *rpc.RepairReply) {
	note := func(done string, err error) {
		if err != nil {
			reply.Problems = append(reply.Problems, err.Error())
			return
		}
		reply.Done = append(reply.Done, done)
		m.log.Info("repaired for the master", zap.String("what", done))
	}

	check.MendModes(m.cfg.Paths, func(fault string, err error) { note("put right: "+fault, err) })
	m.rewriteStartFiles(ctx, note)
	if v.Map == nil {
		return
	}

	note("authorized_keys follows the map", m.upkeep.Authorize(ctx))
	note("known_hosts, ssh's configuration and the ssconf files follow the roster", m.derive(ctx, v))

	ctx, cancel := context.WithTimeout(ctx, repairTimeout)
	defer cancel()
	note("the files of services are as their grants say", m.grants.Mend(ctx))
}

// derive writes ssh's client files and the ssconf files, which are generated from the map and roster
// for the convenience of other programs. They grant no access to this node.
func (m *member) derive(ctx context.Context, v *candmap.View) error {
	sshErr := m.ssh.Derive(ctx, v, true)
	if sshErr != nil {
		sshErr = fmt.Errorf("SSH's client files do not follow the roster: %w", sshErr)
	}
	factsErr := m.facts.Write(true)
	if factsErr != nil {
		factsErr = fmt.Errorf("ssconf files do not follow the map: %w", factsErr)
	}
	return errors.Join(sshErr, factsErr)
}
