package vcluster

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	"golang.org/x/crypto/ssh"

	"rolekey/internal/report/remaining"
	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/rpc"
	"rolekey/tests/harness/suite"
)

// readRemaining returns the first answer of a master to GET /2/remaining.
func (c *Cluster) readRemaining() remaining.List {
	c.t.Helper()
	var r wire.Remaining
	c.Await(Limit, func() error {
		m, err := c.one()
		if err != nil {
			return err
		}
		text, err := m.Ask("/2/remaining")
		if err != nil {
			return err
		}
		return json.Unmarshal(text, &r)
	})
	return r.Remaining
}

// summarizeEntries returns "holder credential node reason severity" for each entry.
func summarizeEntries(list remaining.List) (out []string) {
	for _, e := range list {
		holder, _, _ := strings.Cut(e.Holder.Name, ".")
		node, _, _ := strings.Cut(string(e.Node), ".")
		out = append(out, fmt.Sprint(holder, " ", e.Credential, " ", node, " ", e.Reason, " ", e.Severity))
	}
	return out
}

// wantRemaining checks the list at once, without waiting for it to become right. The status must agree.
func (c *Cluster) wantRemaining(when string, want ...string) remaining.List {
	c.t.Helper()
	list := c.readRemaining()
	if got := summarizeEntries(list); !slices.Equal(got, want) {
		c.t.Fatalf("%s: got %q, want %q\n%v", when, got, want, list)
	}
	c.wantEntriesInStatus(list...)
	return list
}

// awaitNoneRemaining waits until the list is empty although nobody makes the master ask.
func (c *Cluster) awaitNoneRemaining() {
	c.t.Helper()
	c.Await(Limit, func() error {
		m, err := c.one()
		if err != nil {
			return err
		}
		list, err := m.Masterd().Remaining()
		if len(list) > 0 {
			return fmt.Errorf("remaining: %v", list)
		}
		return err
	})
}

// changeMaster lets another candidate take over, and starts the former master again.
func (c *Cluster) changeMaster() {
	c.t.Helper()
	old := c.Master()
	old.Crash()
	c.Master()
	old.Start()
	c.Pass(5 * time.Second)
}

// appendLine adds a person's key to a node's file as another tool would.
func (p *crowd) appendLine(n *Node, name string) {
	p.t.Helper()
	key, err := ssh.ParsePublicKey(p.keys[name].Blob)
	p.must(err)
	text, err := os.ReadFile(n.AuthorizedKeys())
	p.must(err)
	p.must(os.WriteFile(n.AuthorizedKeys(), append(text, ssh.MarshalAuthorizedKey(key)...), 0o600))
}

// TestG4RemainingOnSilentNode: the entry survives a repeated command, a change of master and a
// restart with the same ID. An earlier removal that the node had confirmed stays closed.
func TestG4RemainingOnSilentNode(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{Pool: 3}, func(t *testing.T, c *Cluster) {
		p, away := newCrowd(c, "alice", "bob", "carol", "dave"), c.Node(4)
		p.change(remove("alice"))
		c.wantRemaining("all nodes answer")
		c.Partition(away)
		p.change(remove("bob"))
		const open = "bob ssh-key node4 unreachable open"
		first := c.wantRemaining("after the removal", open)[0]
		for when, event := range map[string]func(){
			"repeated":   func() { p.change(remove("bob")) },
			"new master": c.changeMaster,
			"restarted":  func() { c.Master().Restart(); c.Pass(5 * time.Second) },
		} {
			event()
			if e := c.wantRemaining(when, open)[0]; e.ID != first.ID || !e.Until.Equal(*first.Until) {
				t.Errorf("%s: %+v, was %+v", when, e, first)
			}
		}
		c.Must(Offline(away, true))
		waiting := c.wantRemaining("offline", "bob ssh-key node4 offline waiting")
		c.decide(state.KindRemainingDismiss, state.RemainingDismiss{IDs: []string{waiting[0].ID}})
		c.changeMaster()
		c.wantRemaining("dismissed")
		c.Fire(&Person{Name: "carol"}) // without a job
		c.wantRemaining("a later removal", "carol ssh-key node4 offline waiting")
		c.Heal()
		c.awaitNoneRemaining()
		p.letIn(c.Nodes, "dave")
		c.Partition(away)
		c.changeMaster()
		c.wantRemaining("an offline node that has confirmed")
		c.Heal()
		c.Must(Offline(away, false))
	})
}

// TestG4RemainingLines: a line that Rolekey did not write is listed after an expiry, and when
// it appears long after the removal. Verify has the same list.
func TestG4RemainingLines(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{Pool: 3}, func(t *testing.T, c *Cluster) {
		p := newCrowd(c, "alice", "bob", "carol")
		p.appendLine(c.Node(4), "alice")
		p.change(roles.AdminRequest{Name: "alice", Until: new(time.Now().Add(time.Minute))})
		p.change(remove("bob"))
		c.wantRemaining("before the end")
		c.Pass(time.Minute)
		const alice = "alice ssh-key node4 unmanaged-line open"
		c.wantRemaining("after the end", alice)
		p.appendLine(c.Node(2), "bob")
		list := c.wantRemaining("a later line", alice, "bob ssh-key node2 unmanaged-line open")
		op, err := opcode.New(opcode.ClusterVerify, "", wire.Verify{})
		c.must(err)
		id, err := c.Master().Masterd().Submit(t.Context(), []json.RawMessage{op.Body}, []string{op.Summary}, "test", rpc.NewRequestID())
		c.must(err)
		if got := c.Job(id).ListRemaining(); fmt.Sprint(got) != fmt.Sprint(list) {
			t.Errorf("verify has %v, want %v", got, list)
		}
	})
}

// TestG6RemainingLock: a locked candidate is listed until it has a new lock, and so is a former
// candidate that could not be told to destroy its keys.
func TestG6RemainingLock(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 5, Options{Pool: 5}, func(t *testing.T, c *Cluster) {
		alice, bob, carol := c.Hire("alice"), c.Hire("bob"), c.Hire("carol")
		c.Lock(true)
		c.Await(Limit, c.following)
		c.Fire(carol)
		c.wantRemaining("all candidates answer")
		n := c.other()
		n.Reboot()
		c.Await(Limit, n.locked)
		c.Fire(bob)
		open := "bob recipient-key " + n.Short() + " old-lock open"
		c.wantRemaining("locked", open)
		c.changeMaster()
		c.wantRemaining("new master", open)
		c.must(n.Unlock(alice))
		c.awaitNoneRemaining()

		dave := c.Hire("dave")
		c.Settle()
		n = c.other()
		c.Partition(n)
		c.Must(Offline(n, true))
		c.Fire(dave)
		if got := summarizeEntries(c.readRemaining().SelectHolder(remaining.Holder{Kind: remaining.Person, Name: "dave"})); !slices.Equal(got, []string{"dave recipient-key " + n.Short() + " old-lock waiting"}) {
			t.Errorf("a former candidate: %q", got)
		}
		c.Heal()
		c.awaitNoneRemaining()
		c.Must(Offline(n, false))
	})
}

// TestG4RemainingAfterRecovery: the survivor had not heard of the removal, and a node that had
// not either is still away.
func TestG4RemainingAfterRecovery(t *testing.T) {
	suite.Require(t, suite.Slow)
	recoverable(t, 5, Options{Pool: 3}, func(t *testing.T, c *Cluster, id age.Identity) {
		p, left, away := newCrowd(c, "alice", "bob"), c.other(), c.Node(5)
		away.PowerOff()
		c.Partition(left)
		p.change(remove("alice"))
		for _, n := range c.Nodes[:3] {
			if n != left {
				n.PowerOff()
			}
		}
		c.Heal()
		recovered := c.goOn(left, id).Version
		c.Await(Limit, func() error { // until then, node4 is rightly listed
			s, err := c.Node(4).Status()
			if err == nil && s.Version.Epoch != recovered.Epoch {
				err = fmt.Errorf("node4 holds map %s", s.Version)
			}
			return err
		})
		got := summarizeEntries(c.readRemaining())
		if !slices.Contains(got, "alice ssh-key node5 unreachable open") || slices.ContainsFunc(got, func(e string) bool { return strings.Contains(e, " node4 ") }) {
			t.Errorf("got %q", got)
		}
		away.Start()
	})
}
