package vcluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/masterd/opcode"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/rpc"
	"rolekey/sshkeys"
	"rolekey/tests/harness/suite"
)

// crowd is a cluster with administrators who log in by SSH.
type crowd struct {
	*Cluster
	keys map[string]cluster.SSHKey
}

func newCrowd(c *Cluster, names ...string) *crowd {
	c.t.Helper()
	p := &crowd{c, map[string]cluster.SSHKey{}}
	for _, name := range names {
		key, _, _, _, err := ssh.ParseAuthorizedKey(hostKey(c))
		c.must(err)
		p.keys[name] = sshkeys.KeyOf(key)
		p.change(p.add(name))
	}
	c.Settle()
	p.letIn(c.Nodes, names...)
	return p
}

func (p *crowd) add(name string) roles.AdminRequest {
	return roles.AdminRequest{Name: name, New: true, SSH: &[]cluster.SSHKey{p.keys[name]}}
}

func remove(name string) roles.AdminRequest {
	return roles.AdminRequest{Name: name, Remove: true, Force: true}
}

// submit asks the master for a change of somebody's access, and returns the job.
func (p *crowd) submit(r roles.AdminRequest) (id int64) {
	p.t.Helper()
	op, err := opcode.New(opcode.ClusterAdmin, r.Name, r)
	p.must(err)
	p.Await(Limit, func() error {
		m, err := p.one()
		if err == nil {
			id, err = m.Masterd().Submit(p.t.Context(), []json.RawMessage{op.Body}, []string{op.Summary}, "test", rpc.NewRequestID())
		}
		return err
	})
	return id
}

func (p *crowd) change(r roles.AdminRequest) {
	p.t.Helper()
	if j := p.Job(p.submit(r)); j.Status != state.JobSuccess {
		p.t.Fatalf("%+v: %s: %s", r, j.Status, j.Error)
	}
}

// accepts reports whether sshd on the node accepts the key of a person.
func (p *crowd) accepts(n *Node, name string) bool {
	p.t.Helper()
	text, err := os.ReadFile(n.AuthorizedKeys())
	p.must(err)
	for {
		key, _, options, rest, err := ssh.ParseAuthorizedKey(text)
		if err != nil { // only comments are left
			return false
		}
		text = rest
		if string(key.Marshal()) != string(p.keys[name].Blob) {
			continue
		}
		for _, o := range options {
			if value, ok := strings.CutPrefix(o, "expiry-time="); ok {
				end, err := time.Parse("20060102150405Z", strings.Trim(value, `"`))
				p.must(err)
				return n.now().Before(end)
			}
		}
		return true
	}
}

// letIn checks that exactly these people can log in to the nodes.
func (p *crowd) letIn(nodes []*Node, names ...string) {
	p.t.Helper()
	if err := p.known(nodes, names...); err != nil {
		p.t.Errorf("at %v: %v", p.Now(), err)
	}
}

func (p *crowd) known(nodes []*Node, names ...string) error {
	var errs []error
	for _, n := range nodes {
		for name := range p.keys {
			if want := slices.Contains(names, name); p.accepts(n, name) != want {
				errs = append(errs, fmt.Errorf("%s accepts %s: %v", n.Short(), name, !want))
			}
		}
	}
	return errors.Join(errs...)
}

// TestG4RemovedWhileAway: one node is off while alice is removed, and another one is cut off.
// Both refuse her as soon as they hear of it.
func TestG4RemovedWhileAway(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 5, Options{}, func(t *testing.T, c *Cluster) {
		p := newCrowd(c, "alice", "bob")
		off, apart := c.Node(4), c.other()
		off.PowerOff()
		c.Partition(apart)
		p.change(remove("alice"))
		here := slices.DeleteFunc(c.Up(), func(n *Node) bool { return n == apart })
		p.letIn(here, "bob")
		p.letIn([]*Node{apart}, "alice", "bob") // nobody has told it
		c.Heal()
		off.Start()
		c.Settle()
		p.letIn(c.Nodes, "bob")
	})
}

// TestG4MasterDiesWhileRemoving: the master dies at any moment after it has accepted the
// removal, also between the commit and the publication. The next one completes it.
func TestG4MasterDiesWhileRemoving(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{}, func(t *testing.T, c *Cluster) {
		p := newCrowd(c, "alice", "bob")
		for k := range 6 {
			master := c.Master()
			id := p.submit(remove("alice"))
			c.Pass(time.Duration(k) * time.Millisecond)
			master.Crash()
			if j := c.Job(id); j.Status != state.JobSuccess {
				t.Errorf("after %d ms: %s: %s", k, j.Status, j.Error)
			}
			p.letIn(c.Up(), "bob")
			master.Start()
			c.Settle()
			p.letIn(c.Nodes, "bob")
			p.change(p.add("alice"))
			c.Settle()
		}
	})
}

// TestG4UntilWithoutNews: a node that is cut off ends a person's access in time.
func TestG4UntilWithoutNews(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{}, func(t *testing.T, c *Cluster) {
		p := newCrowd(c, "alice", "bob")
		until := time.Now().Add(5 * time.Minute)
		p.change(roles.AdminRequest{Name: "alice", Until: &until})
		c.Partition(c.Node(4))
		c.Pass(time.Until(until) - time.Second)
		p.letIn(c.Nodes, "alice", "bob")
		c.Pass(2 * time.Second)
		p.letIn(c.Nodes, "bob")
		c.Heal()
	})
}

// TestPeopleRepairWithoutMaster: without a master, candidates soon lose their access to other
// nodes. People keep theirs until their lease ends.
func TestPeopleRepairWithoutMaster(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{}, func(t *testing.T, c *Cluster) {
		p := newCrowd(c, "alice")
		alone := c.Node(4)
		for _, n := range c.Nodes {
			n.Stop()
		}
		for _, d := range []struct {
			days  time.Duration
			names []string
		}{{29, []string{"alice"}}, {2, nil}} {
			c.Pass(d.days * 24 * time.Hour)
			alone.Start()
			c.Pass(time.Minute)
			p.letIn([]*Node{alone}, d.names...)
			alone.Stop()
		}
		for _, n := range c.Nodes {
			n.Start()
		}
		c.Settle()
		c.Await(Limit, func() error { return p.known(c.Nodes, "alice") })
	})
}

// certify gives a person a certificate for the remote API.
func (p *crowd) certify(name string) cluster.Digest {
	p.t.Helper()
	d := cluster.DigestOf([]byte(name))
	p.must(p.Master().Masterd().Change(p.t.Context(), state.KindRAPIAdmin, state.RAPIAdminChange{
		Name: name, Permission: cluster.PermissionAdmin, Digest: d, NotAfter: time.Now().Add(24 * time.Hour).UTC(),
	}, "test", rpc.NewRequestID()))
	return d
}

// onlyBob checks the access after alice and carl were removed.
func (p *crowd) onlyBob(alice, bob, carl cluster.Digest) {
	p.t.Helper()
	p.Settle()
	st, err := p.State()
	p.must(err)
	if st.RAPI.Admin(alice) != nil || st.RAPI.Admin(carl) != nil || st.RAPI.Admin(bob) == nil || st.Admin("alice") != nil || st.Admin("bob") == nil {
		p.t.Errorf("who has access: %v", st.Access())
	}
	p.letIn(p.Up(), "bob")
}

// TestG4RecoverKeepsPeopleOut: the last candidate was cut off when alice, and carl's
// certificate, were removed. It learns that from a regular node.
func TestG4RecoverKeepsPeopleOut(t *testing.T) {
	suite.Require(t, suite.Slow)
	recoverable(t, 5, Options{}, func(t *testing.T, c *Cluster, id age.Identity) {
		p := newCrowd(c, "alice", "bob")
		alice, bob, carl := p.certify("alice"), p.certify("bob"), p.certify("carl")
		c.Settle()
		left := c.other()
		c.Partition(left)
		p.change(remove("alice"))
		p.change(remove("carl"))
		for _, n := range c.Nodes[:3] {
			if n != left {
				n.PowerOff()
			}
		}
		c.Heal()
		r := c.goOn(left, id)
		if !r.Behind || fmt.Sprint(r.Lost) != "map[alice:[SSH certificate] carl:[certificate]]" {
			t.Errorf("behind: %v, lost: %v", r.Behind, r.Lost)
		}
		p.onlyBob(alice, bob, carl)
	})
}

// TestG4RestoreKeepsPeopleOut: a backup is older than the removals, and a node that is left
// has the newest map.
func TestG4RestoreKeepsPeopleOut(t *testing.T) {
	suite.Require(t, suite.Slow)
	id, err := NewIdentity()
	if err != nil {
		t.Fatal(err)
	}
	Run(t, 4, Options{Recovery: id.Recipient().String()}, func(t *testing.T, c *Cluster) {
		p := newCrowd(c, "alice", "bob")
		alice, bob, carl := p.certify("alice"), p.certify("bob"), p.certify("carl")
		c.Settle()
		clear, err := c.Master().ClearBackup(id)
		c.must(err)
		p.change(remove("alice"))
		p.change(remove("carl"))
		c.Settle()
		newest, err := c.Node(4).View()
		c.must(err)
		for _, n := range c.Nodes[:3] {
			n.PowerOff()
		}
		fresh := c.Machine()
		fresh.ID = cluster.NewUUID()
		req := rpc.RestoreRequest{
			Cluster: newest.Cluster, Node: fresh.ID, Incarnation: 1, Name: fresh.Name, SSHSetup: true, Backup: clear,
			Maps: append(newest.Chain, newest.Map), Docs: newest.Docs,
		}
		c.Await(Limit, func() error {
			_, err := fresh.Restore(req, id)
			return err
		})
		c.Await(Limit, fresh.ready)
		p.onlyBob(alice, bob, carl)
	})
}
