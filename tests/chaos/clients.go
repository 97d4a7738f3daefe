package chaos

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"time"

	"rolekey/masterd/rapi/wire"
	"rolekey/rpc"
	"rolekey/tests/chaos/judge"
	"rolekey/tests/harness/waittest"
)

// patience is how long a client tries to get an answer. Then the outcome is unknown.
const patience = 40 * time.Second

// client makes commands and readings, one after the other.
type client struct {
	*Run
	number int
	dice   *rand.Rand
	master int // the node that answered last
}

// work goes on until the time of the plan is over.
func (c *client) work(ctx context.Context) {
	for c.world.Now() < c.plan.Length && ctx.Err() == nil {
		switch n := c.dice.IntN(90); {
		case n < 30:
			c.look(ctx, "role")
		case n < 34 && c.plan.Readds:
			c.readd(ctx, pick(c.dice, c.world.Nodes()))
		default:
			c.do(ctx, c.choose(c.dice))
			_, _ = c.readList(ctx) // without a master there is none
		}
		c.world.Pause(time.Duration(c.dice.Int64N(int64(c.plan.Rest))))
	}
}

// do carries out a command, and records it.
func (c *client) do(ctx context.Context, what command) judge.Answer {
	op := judge.Op{Client: c.number, Key: what.key, Value: what.value, Begin: c.world.Now(), Facts: what.facts, Remote: what.remote}
	q := request{verb: what.verb, path: what.path, id: rpc.NewRequestID(), in: what.body, remote: what.remote}
	var job int64
	if !what.direct {
		q.out = &job
	}
	c.giving.enter()
	no := c.ask(ctx, &q)
	c.giving.leave()
	if no != nil {
		op.Answer, op.Text = judge.Failed, no.Error()
		if q.again {
			op.Answer = judge.Unknown
		}
	} else if op.Answer = judge.Done; !what.direct {
		c.follow(ctx, job, &op)
	}
	op.End = c.world.Now()
	c.record.op(op, q.id)
	return op.Answer
}

// ask repeats a request until a node answers it, or patience ends. A direct request is not repeated
// if it may have been carried out.
func (c *client) ask(ctx context.Context, q *request) (no *refusal) {
	_, _ = waittest.Wait{Limit: patience, Every: 100 * time.Millisecond}.Poll(ctx, waittest.Check(func() bool {
		if no != nil {
			c.master = c.dice.IntN(c.plan.Nodes)
		}
		if no = call(ctx, c.world.Nodes()[c.master], *q); no == nil || !no.passes() {
			q.again = q.again && no == nil // the master knows that there is no job
			return true
		}
		q.again = q.again || no.unsure
		_, job := q.out.(*int64)
		return q.again && !job && q.verb != http.MethodGet
	}))
	return no
}

// follow waits for the end of a job, and notes its outcome. That stays unknown if patience ends.
func (c *client) follow(ctx context.Context, id int64, op *judge.Op) {
	op.Answer, op.Text = judge.Unknown, fmt.Sprintf("job %d", id)
	_, _ = waittest.Wait{Limit: c.plan.allowForDisks(patience), Every: c.plan.allowForDisks(50 * time.Millisecond)}.Poll(ctx, waittest.Check(func() bool {
		return c.noteOutcome(ctx, id, op)
	}))
}

// noteOutcome asks once for a job, and reports whether it has ended.
func (c *client) noteOutcome(ctx context.Context, id int64, op *judge.Op) bool {
	var j jobReply
	q := request{verb: http.MethodGet, path: fmt.Sprintf("/2/jobs/%d", id), id: rpc.NewRequestID(), out: &j}
	if call(ctx, c.world.Nodes()[c.master], q) != nil {
		c.master = c.dice.IntN(c.plan.Nodes)
		return false
	}
	if op.Answer = answerOf(j.Status); op.Answer == judge.Unknown {
		return false
	}
	op.Output = c.convertOutput(j.Remaining, op.Key)
	if op.Late = lateOf(j.Unreachable, c.start); j.Error != nil {
		op.Text += ": " + *j.Error
	}
	return true
}

// look reads registers from the master. Other candidates may answer from a state that is some
// milliseconds old, so what a node says counts only if it is the master in office before and after.
func (c *client) look(ctx context.Context, kind string) bool {
	n := c.world.Nodes()[c.master]
	l := judge.Look{Client: c.number, Kind: kind, Begin: c.world.Now(), Values: map[string]string{}}
	var before, after wire.Info
	var nodes []wire.Node
	var people []wire.Person
	for _, q := range []request{
		{path: "/2/info", out: &before}, {path: "/2/nodes?bulk=1", out: &nodes}, {path: "/2/administrators", out: &people}, {path: "/2/info", out: &after},
	} {
		q.verb, q.id = http.MethodGet, rpc.NewRequestID()
		if call(ctx, n, q) != nil {
			c.master = c.dice.IntN(c.plan.Nodes)
			return false
		}
	}
	if !before.Rolekey.Ready || !after.Rolekey.Ready {
		c.master = c.dice.IntN(c.plan.Nodes)
		return false
	}
	c.values(l.Values, &before, nodes, people)
	for key := range l.Values {
		if !strings.HasPrefix(key, kind) {
			delete(l.Values, key)
		}
	}
	l.End = c.world.Now()
	c.record.look(l)
	return true
}

// values reads the registers from the answers of the master.
func (c *client) values(into map[string]string, info *wire.Info, nodes []wire.Node, list []wire.Person) {
	into["setting/ssh-lease"] = fmt.Sprint(info.Rolekey.SSHLeaseSeconds / 3600)
	into["setting/rapi-may-promote"] = fmt.Sprint(info.Rolekey.RAPIMayPromote)
	for _, n := range nodes {
		name := short(string(n.Name))
		role, tag := n.RoleName.String(), ""
		switch role {
		case "master", "master-candidate":
			role = judge.Candidate
		}
		for _, t := range n.Tags {
			tag += t
		}
		into["role/"+name], into["grant/"+name] = role, tag
	}
	for _, name := range people {
		into["person/"+name] = ""
	}
	for _, p := range list {
		if _, ours := into["person/"+p.Name]; !ours {
			continue
		}
		for _, k := range p.SSH {
			into["person/"+p.Name] += c.keys.owner(k.Blob).ID
		}
	}
}

func short(name string) string {
	name, _, _ = strings.Cut(name, ".")
	return name
}
