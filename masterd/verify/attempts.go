package verify

import (
	"context"
	"sync"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// attempts holds the logins that must succeed, and the logins and calls that nodes must
// refuse. They take the most time, mainly because of sshd, so they run in the background
// during the other checks. The report lists their results afterwards.
type attempts struct {
	logins    []*login
	strangers []*strange
	own       offers
	running   task.Fanout // the attempts of other nodes
}

// begin starts the attempts of other nodes. Call end afterwards. Until end returns, do
// not use these attempts, and do not change the fields of c that they read.
func (c *check) begin(ctx context.Context) *attempts {
	a := &attempts{strangers: c.strangers()}
	if c.s.Params.SSHSetup {
		turn := int(turns.Add(1))
		a.logins = c.plan(turn)
		c.chooseStrangers(a, turn)
	}
	list := append(c.loginAttempts(ctx, a.logins), c.strangeAttempts(rpc.WithRequestID(ctx, c.id), a.strangers)...)
	a.running.Go(func() { // end waits for it
		schedule(list)
		for next := c.more(a.logins); len(next) > 0; next = c.more(a.logins) {
			schedule(c.loginAttempts(ctx, next))
			a.logins = append(a.logins, next...)
		}
	})
	return a
}

// chooseStrangers selects the normal nodes that also try to log in; with AllPairs all of
// them. The candidate that logs in to an sshd offers it an unknown key first, so this is
// only needed for an sshd that treats other clients differently, or to which no candidate
// logs in.
func (c *check) chooseStrangers(a *attempts, turn int) {
	tried := map[*state.Node]bool{}
	for _, l := range a.logins {
		tried[l.to] = true
	}
	n := (len(c.answers) + nodesPerLogin - 1) / nodesPerLogin
	for i, p := range a.strangers {
		p.login = c.opts.AllPairs || !tried[p.to] || (i-turn*n%len(a.strangers)+len(a.strangers))%len(a.strangers) < n
		tried[p.to] = true
	}
}

// nodesPerLogin determines how many normal nodes try to log in: one for so many nodes.
const nodesPerLogin = 8

// end makes this node's own attempts, and waits for those of the others.
func (c *check) end(ctx context.Context, a *attempts) {
	defer a.running.Wait()
	a.own = c.fromHere(rpc.WithRequestID(ctx, c.id))
}

// muted records nodes whose sshd does not answer, while the attempts are still running.
type muted struct{ nodes sync.Map }

func (m *muted) add(id cluster.NodeID) { m.nodes.Store(id, true) }

func (m *muted) has(id cluster.NodeID) bool {
	_, ok := m.nodes.Load(id)
	return ok
}
