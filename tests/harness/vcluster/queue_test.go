package vcluster

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/rpc"
	"rolekey/sshkeys"
	"rolekey/tests/harness/suite"
)

const (
	remoteUser = "user mallory (RAPI)"
	localRoot  = "root (local socket)"
)

// order makes a request on the master's socket from the SSH session of a person.
func (p *crowd) order(person, verb, path string, body, reply any) error {
	c := rpc.NewLocalClient(p.Master().dialMasterd)
	defer c.Close()
	return c.Do(rpc.WithSessionKey(p.t.Context(), sshkeys.Fingerprint(p.keys[person])), verb, path, body, reply)
}

func (p *crowd) submitAs(actor, op string) (int64, error) {
	return p.Master().Masterd().Submit(p.t.Context(), []json.RawMessage{json.RawMessage(op)}, []string{"a job"}, actor, rpc.NewRequestID())
}

func (p *crowd) setDrained(actor string, drained bool) {
	p.t.Helper()
	p.must(p.Master().Masterd().DrainQueue(p.t.Context(), drained, actor, rpc.NewRequestID()))
}

// wantRevocation checks whether the queue takes a revocation by root.
func (p *crowd) wantRevocation(when string, taken bool) {
	p.t.Helper()
	id, err := p.submitAs(localRoot, `{"OP_ID":"OP_CLUSTER_ADMIN","name":"bob","remove":true,"dry_run":true}`)
	if (err == nil) != taken || !taken && cluster.CodeOf(err) != cluster.CodeQueueDrained {
		p.t.Fatalf("%s: %v", when, err)
	}
	if taken {
		p.Job(id)
	}
}

// withUsers runs a scenario with alice, bob and the RAPI user mallory.
func withUsers(t *testing.T, scenario func(t *testing.T, p *crowd)) {
	Run(t, 3, Options{Pool: 3}, func(t *testing.T, c *Cluster) {
		p := newCrowd(c, "alice", "bob")
		user := state.RAPIUserChange{Name: "mallory", Permission: cluster.PermissionWrite, Hash: cluster.NewSecret(make([]byte, 60))}
		c.must(c.Master().Masterd().Change(t.Context(), state.KindRAPIUser, user, localRoot, rpc.NewRequestID()))
		scenario(t, p)
	})
}

// TestG4DrainStopsRevocationsOnlyIfRootSetIt, whoever drains the queue before or after.
func TestG4DrainStopsRevocationsOnlyIfRootSetIt(t *testing.T) {
	suite.Require(t, suite.Slow)
	withUsers(t, func(t *testing.T, p *crowd) {
		p.setDrained(remoteUser, true)
		p.wantRevocation("drained over RAPI", true)
		for actor, op := range map[string]string{localRoot: `"offline":false`, remoteUser: `"offline":true,"rapi":true`} {
			if _, err := p.submitAs(actor, `{"OP_ID":"OP_NODE_SET_PARAMS",`+op+`}`); cluster.CodeOf(err) != cluster.CodeQueueDrained {
				t.Errorf("%s passes the drain: %v", op, err)
			}
		}
		p.setDrained(localRoot, true)
		p.wantRevocation("drained by both", false)
		p.setDrained(remoteUser, true)
		p.wantRevocation("drained over RAPI once more", false)
		p.setDrained(remoteUser, false)
		p.setDrained(remoteUser, true)
		p.wantRevocation("undrained and drained over RAPI", true)
		p.setDrained(localRoot, true)
		_, err := p.Master().failover(string(p.Nodes[1].Name))
		p.must(err)
		p.Settle()
		p.wantRevocation("under the next master", false)
	})
}

// TestG4RevocationPassesFullQueue: the queue is full of a user's jobs, which wait for a node that is
// cut off. Root's removal goes first, and names whose session started it. Then the user's removal
// cancels and names the jobs.
func TestG4RevocationPassesFullQueue(t *testing.T) {
	suite.Require(t, suite.Slow)
	withUsers(t, func(t *testing.T, p *crowd) {
		p.Nodes[2].PowerOff()
		var last int64
		for _, op := range []string{`"OP_CLUSTER_VERIFY"`, `"OP_NODE_SET_PARAMS","node_name":"none","offline":true`} {
			for {
				id, err := p.submitAs(remoteUser, `{"OP_ID":`+op+`,"rapi":true}`)
				if cluster.CodeOf(err) == cluster.CodeBusy {
					break
				}
				p.must(err)
				last = id
			}
		}
		var id int64
		p.must(p.order("alice", http.MethodDelete, "/2/administrators/bob/access?ignore-hooks=1", nil, &id))
		j, s := p.Job(id), p.Master().Masterd()
		now, err := s.State()
		p.must(err)
		if j.Status != state.JobSuccess || p.accepts(p.Nodes[1], "bob") || now.Jobs[last].Status != state.JobQueued {
			t.Errorf("the removal is %s (%s), and the last job before it %s", j.Status, j.Error, now.Jobs[last].Status)
		}
		if j.Person != "alice" {
			t.Errorf("the job's person is %q", j.Person)
		}
		p.Await(Limit, func() error {
			return p.Master().auditedAll(`"job_submitted"`, `"person":"alice"`, `"ignore_hooks":"true"`)
		})
		p.Await(Limit, func() error { return p.Master().auditedAll(`"change_committed"`, `"person":"alice"`, `"target":"bob"`) })
		var canceled wire.CanceledJobs
		p.must(p.order("alice", http.MethodDelete, "/2/users/mallory", nil, &canceled))
		if !slices.Contains(canceled.IDs, last) || p.Job(last).Status != state.JobCanceled {
			t.Errorf("job %d is %s; canceled: %v", last, p.Job(last).Status, canceled.IDs)
		}
	})
}

// auditedAll returns nil if one line of masterd's audit log contains all the texts.
func (n *Node) auditedAll(texts ...string) error {
	log, err := os.ReadFile(n.at.MasterdAudit())
	for line := range strings.Lines(string(log)) {
		if !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(line, text) }) {
			return nil
		}
	}
	return fmt.Errorf("no line has %q (%v)", texts, err)
}
