package vcluster

import (
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"rolekey/cluster"
	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/rpc"
	"rolekey/tests/harness/suite"
)

// newDatabaseCrowd returns a cluster in which alice is root everywhere, and dana on the nodes 4
// and 5, which have the tag db.
func newDatabaseCrowd(c *Cluster) *crowd {
	c.t.Helper()
	p := newCrowd(c, "alice", "dana")
	c.Await(Limit, func() error {
		st, err := c.State()
		if err == nil && st.FeatureLevel < state.LevelScopes {
			err = errors.New("the feature level has no scopes")
		}
		return err
	})
	for _, n := range c.Nodes[3:5] {
		c.mustRun(opcode.NodeSetParams, map[string]any{"node_name": n.Name, "master_capable": false})
		c.changeTag(opcode.TagsSet, n)
	}
	p.change(roles.AdminRequest{Name: "dana", On: &[]string{"tag:db"}})
	p.awaitDanaOn(4, 5)
	c.wantRemaining("all nodes answer")
	return p
}

// mustRun runs one operation as root, and returns its job.
func (c *Cluster) mustRun(id string, request any) *state.Job {
	c.t.Helper()
	op, err := opcode.New(id, "", request)
	c.must(err)
	var job int64
	c.Await(Limit, func() error {
		m, err := c.one()
		if err == nil {
			job, err = m.Masterd().Submit(c.t.Context(), []json.RawMessage{op.Body}, []string{op.Summary}, "test", rpc.NewRequestID())
		}
		return err
	})
	j := c.Job(job)
	if j.Status != state.JobSuccess {
		c.t.Fatalf("%s: %s: %s", op.Body, j.Status, j.Error)
	}
	return j
}

// changeTag adds or removes the tag db.
func (c *Cluster) changeTag(id string, n *Node) *state.Job {
	c.t.Helper()
	return c.mustRun(id, wire.Tags{Kind: "node", Name: string(n.Name), Tags: []string{"db"}})
}

// awaitDanaOn waits until these nodes accept dana, and the others that are up do not.
func (p *crowd) awaitDanaOn(numbers ...int) {
	p.t.Helper()
	var in []*Node
	for _, i := range numbers {
		in = append(in, p.Node(i))
	}
	out := slices.DeleteFunc(p.Up(), func(n *Node) bool { return slices.Contains(in, n) })
	p.Await(Limit, func() error { return errors.Join(p.known(in, "alice", "dana"), p.known(out, "alice")) })
}

// wantOpen checks the list of a job, and that the job makes its command exit with 3 if that has entries.
func (c *Cluster) wantOpen(j *state.Job, want ...string) {
	c.t.Helper()
	pending := len(j.Unreachable) > 0 || strings.Contains(string(j.OpResult[0]), opcode.ResultIncomplete)
	if got := summarizeEntries(j.ListRemaining()); !slices.Equal(got, want) || len(want) > 0 && !pending {
		c.t.Errorf("%s: lists %q, want %q; pending: %t", j.Ops[0], got, want, pending)
	}
}

// wantPreview checks the list of a dry run.
func (c *Cluster) wantPreview(id string, request map[string]any, want ...string) {
	c.t.Helper()
	request["dry_run"] = true
	if got := summarizeEntries(c.mustRun(id, request).ListRemaining()); !slices.Equal(got, want) {
		c.t.Errorf("the dry run of %s lists %q, want %q", id, got, want)
	}
}

// changeTagRemotely adds or removes the tag db over HTTPS, and waits for the job.
func (l *laptop) changeTagRemotely(verb string, n *Node) *state.Job {
	l.t.Helper()
	m := l.Master()
	t := &http.Transport{DialContext: m.Host.DialContext, TLSClientConfig: &tls.Config{Certificates: []tls.Certificate{l.login}, RootCAs: l.roots}}
	defer t.CloseIdleConnections()
	url := fmt.Sprintf("https://%s:%d/2/nodes/%s/tags?tag=db", m.Addr, cluster.DefaultPorts.RAPI, n.Name)
	r, err := http.NewRequestWithContext(l.t.Context(), verb, url, nil)
	l.must(err)
	a, err := t.RoundTrip(r)
	l.must(err)
	defer a.Body.Close()
	var id int64
	l.must(json.NewDecoder(a.Body).Decode(&id))
	j := l.Job(id)
	if j.Status != state.JobSuccess {
		l.t.Fatalf("%s %s: %s", verb, url, j.Error)
	}
	return j
}

// TestG4TagRemovedOverRAPI ends dana's access before the job ends. The remote API cannot give it back.
func TestG4TagRemovedOverRAPI(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 5, Options{Pool: 3}, func(_ *testing.T, c *Cluster) {
		p, l := newDatabaseCrowd(c), c.equipLaptop("alice")
		c.change(state.KindRAPIAdmin, state.RAPIAdminChange{
			Name: "alice", Permission: cluster.PermissionWrite, Digest: cluster.DigestOf(l.login.Certificate[0]), NotAfter: time.Now().Add(time.Hour).UTC(),
		})
		for _, verb := range []string{http.MethodDelete, http.MethodPut} {
			c.wantOpen(l.changeTagRemotely(verb, c.Node(4)))
			c.must(errors.Join(p.known(c.Nodes[3:4], "alice"), p.known(c.Nodes[4:], "alice", "dana")))
		}
	})
}

// TestG4ScopeLostOnSilentNodes: node 4 is dead, node 5 is offline, and the dead node 6 has lost dana long before.
func TestG4ScopeLostOnSilentNodes(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 6, Options{Pool: 3}, func(t *testing.T, c *Cluster) {
		p, n4, n5 := newDatabaseCrowd(c), c.Node(4), c.Node(5)
		const dead, offline = "dana ssh-key node4 unreachable open", "dana ssh-key node5 offline waiting"
		for _, n := range c.Nodes[3:] {
			n.PowerOff()
		}
		c.Must(Offline(n5, true))
		c.wantPreview(opcode.TagsDel, map[string]any{"kind": "node", "name": n5.Name, "tags": []string{"db"}}, offline)
		c.wantPreview(opcode.NodeSetParams, map[string]any{"node_name": n4.Name, "master_capable": true, "force": true}, dead)
		c.wantOpen(c.changeTag(opcode.TagsDel, n5), offline)
		c.wantOpen(c.changeTag(opcode.TagsDel, n4), dead)
		c.changeMaster()
		c.wantRemaining("after a change of master", dead, offline)
		c.changeTag(opcode.TagsSet, n4)
		c.wantRemaining("node 4 is given back", offline)
		c.wantOpen(c.mustRun(opcode.NodeSetParams, map[string]any{"node_name": n4.Name, "master_capable": true, "force": true}), dead)
		c.wantOpen(c.Job(p.submit(remove("dana"))), dead, offline)
		n4.Start()
		n5.Start()
		c.Must(Offline(n5, false))
		p.awaitDanaOn()
		c.awaitNoneRemaining()
	})
}

// TestG4ScopeLostWithUnmanagedLine: the option closes the line on the node that left the scope, and no other.
func TestG4ScopeLostWithUnmanagedLine(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 5, Options{Pool: 3}, func(t *testing.T, c *Cluster) {
		p, n4, n5 := newDatabaseCrowd(c), c.Node(4), c.Node(5)
		p.appendLine(n4, "dana")
		p.appendLine(n5, "dana")
		c.wantOpen(c.changeTag(opcode.TagsDel, n4), "dana ssh-key node4 unmanaged-line open")
		j := c.mustRun(opcode.ClusterAdmin, map[string]any{"name": "dana", "unmanaged_too": true, "kill_processes": true})
		if result := string(j.OpResult[0]); len(j.ListRemaining()) > 0 || !strings.Contains(result, "node4") || strings.Contains(result, opcode.ResultLineSkipped) {
			t.Errorf("%s\n%v", result, j.ListRemaining())
		}
		p.awaitDanaOn(5)
		if got := summarizeEntries(c.Must(Remove(n5)).ListRemaining()); !slices.Contains(got, "dana ssh-key node5 removed-machine listed") {
			t.Errorf("the removal of node 5 lists %q", got)
		}
	})
}

// TestG4RecoveryAfterScopeWasNarrowed: the recovery does not know that node 4 lost its tag.
func TestG4RecoveryAfterScopeWasNarrowed(t *testing.T) {
	suite.Require(t, suite.Slow)
	recoverable(t, 5, Options{Pool: 3}, func(t *testing.T, c *Cluster, id age.Identity) {
		p := newDatabaseCrowd(c)
		c.recoverMinority(id, func() { c.changeTag(opcode.TagsDel, c.Node(4)) })
		c.healAfterRecovery()
		c.awaitReturned("dana scope")
		p.awaitDanaOn(5)
		c.wantVerifySays("allowed logins to fewer nodes")
		c.changeTag(opcode.TagsDel, c.Node(4))
		c.awaitReturned()
		p.awaitDanaOn(5)
	})
}

// TestG4RestoreOfBackupWithWiderScope: the backup has a tag that the newest map's scope does not follow.
func TestG4RestoreOfBackupWithWiderScope(t *testing.T) {
	suite.Require(t, suite.Slow)
	recoverable(t, 5, Options{Pool: 3}, func(t *testing.T, c *Cluster, id age.Identity) {
		p := newDatabaseCrowd(c)
		backup, err := c.Master().ClearBackup(id.(*age.X25519Identity))
		c.must(err)
		c.changeTag(opcode.TagsDel, c.Node(4))
		c.Settle()
		v, err := c.Node(5).View()
		c.must(err)
		for _, n := range c.Nodes[:3] {
			n.PowerOff()
		}
		fresh := c.Machine()
		fresh.ID = cluster.NewUUID()
		req := rpc.RestoreRequest{Cluster: v.Cluster, Node: fresh.ID, Incarnation: 1, Name: fresh.Name, SSHSetup: true, Backup: backup}
		req.Maps, req.Docs = append(v.Chain, v.Map), v.Docs
		var done rpc.RecoverReply
		c.Await(Limit, func() (err error) {
			done, err = fresh.Restore(req, id)
			return err
		})
		if warnings := strings.Join(done.Scopes, "\n"); !strings.Contains(warnings, "gnt-cluster admin modify dana --on tag:db") {
			t.Errorf("warnings: %q", warnings)
		}
		c.Await(Limit, fresh.ready)
		c.Await(Limit, func() error {
			if v, err := c.Node(4).View(); err != nil || epoch(v.Map) != 2 {
				return errors.Join(errors.New("node 4 is in the old epoch"), err)
			}
			return nil
		})
		p.awaitDanaOn(5)
	})
}
