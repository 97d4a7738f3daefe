package chaos

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/rpc"
	"rolekey/tests/chaos/judge"
)

// readd adds a node again, as after a new installation: the cluster takes its role, the machine
// forgets the cluster, and joins it with a join token. One client does it at a time.
func (c *client) readd(ctx context.Context, n Node) {
	if !c.readding.TryLock() {
		return
	}
	defer c.readding.Unlock()
	if c.do(ctx, leaving(n)) != judge.Done {
		return
	}
	c.away, c.left = n, false // until it has joined
	_ = c.within(patience, func() error { return c.rejoin(ctx) })
}

func leaving(n Node) command {
	return command{key: "role/" + n.Short(), value: judge.Leaving, verb: http.MethodPost, path: "/2/nodes/" + n.Short() + "/readd"}
}

// rejoin makes the node that is away a member again.
func (c *client) rejoin(ctx context.Context) error {
	if c.away == nil {
		return nil
	}
	noded := rpc.NewLocalClient(c.away.DialNoded)
	defer noded.Close()
	var now rpc.LocalStatusReply
	if err := noded.Do(ctx, http.MethodGet, rpc.LocalStatus, nil, &now); err != nil {
		return err
	}
	if c.left && now.State == "member" { // the answer to its request was lost
		c.away = nil
		return nil
	}
	if c.do(ctx, leaving(c.away)) != judge.Done { // another client may have promoted it again
		return fmt.Errorf("%s keeps its role: %s", c.away.Short(), c.record.last())
	}
	if err := noded.Do(ctx, http.MethodPost, rpc.LocalLeave, rpc.LeaveRequest{Certain: true}, nil); err != nil && cluster.CodeOf(err) != cluster.CodeNoMap {
		return fmt.Errorf("%s leaves: %w", c.away.Short(), err)
	}
	c.left = true
	var made wire.Admitted
	name := cluster.Name(c.away.Machine().Name)
	q := request{verb: http.MethodPost, path: "/2/admissions", id: rpc.NewRequestID(), in: wire.Admit{Name: name, Readd: true}, out: &made}
	if no := call(ctx, c.world.Nodes()[c.master], q); no != nil {
		c.master = c.dice.IntN(c.plan.Nodes)
		return fmt.Errorf("admit %s: %w", name, no)
	}
	op := judge.Op{Client: c.number, Key: "role/" + c.away.Short(), Value: judge.Joined, Begin: c.world.Now(), Answer: judge.Done}
	err := noded.Do(ctx, http.MethodPost, rpc.LocalJoin, rpc.JoinRequest{Token: made.Token}, new(rpc.JoinReply))
	if op.End = c.world.Now(); err != nil {
		op.Answer, op.Text = judge.Unknown, err.Error()
	}
	c.record.op(op, "")
	if err != nil {
		return errors.Join(errors.New("join "+string(name)), err)
	}
	c.away = nil
	return nil
}
