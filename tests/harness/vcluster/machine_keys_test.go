package vcluster

import (
	"crypto/ed25519"
	"encoding/json"
	"encoding/pem"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/rapi/wire"
	"rolekey/tests/harness/suite"
)

// giveMachineKey gives root on a node a default key that another node accepts.
func (c *Cluster) giveMachineKey(n, opens *Node) {
	c.t.Helper()
	_, key, err := ed25519.GenerateKey(nil)
	c.must(err)
	block, err := ssh.MarshalPrivateKey(key, "")
	c.must(err)
	public, err := ssh.NewPublicKey(key.Public())
	c.must(err)
	c.must(os.MkdirAll(n.at.In("/root/.ssh"), 0o700))
	c.must(os.WriteFile(n.at.In("/root/.ssh/id_ed25519"), pem.EncodeToMemory(block), 0o600))
	c.must(os.MkdirAll(opens.at.In("/root/.ssh"), 0o700))
	text, _ := os.ReadFile(opens.AuthorizedKeys()) // it may not exist
	c.must(os.WriteFile(opens.AuthorizedKeys(), append(text, ssh.MarshalAuthorizedKey(public)...), 0o600))
}

func (c *Cluster) wantMachineKeys(when string, want ...string) remaining.List {
	c.t.Helper()
	list := slices.DeleteFunc(c.readRemaining(), func(e remaining.Entry) bool { return e.Reason != remaining.MachineKey })
	if got := summarizeEntries(list); !slices.Equal(got, want) {
		c.t.Fatalf("%s: got %q, want %q", when, got, want)
	}
	c.wantEntriesInStatus(list...)
	return list
}

// TestMachineKeyOfDeadNode: the master has learned the key before the node died, also in a cluster
// that revokes no SSH keys.
func TestMachineKeyOfDeadNode(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{Pool: 4, Reach: cluster.ReachNone}, func(t *testing.T, c *Cluster) {
		const entry = "node4 ssh-key node2 machine-key listed"
		dead := c.Node(4)
		c.giveMachineKey(dead, c.Node(2))
		c.Pass(62 * time.Second)
		c.wantMachineKeys("a candidate")
		dead.Crash()
		c.Must(Offline(dead, true))
		c.wantMachineKeys("offline", entry)
		c.Must(Remove(dead))
		c.Pass(62 * time.Second)
		c.wantMachineKeys("removed", entry)

		var found wire.FoundKeys
		text, err := c.Master().Ask("/2/root-keys")
		c.must(err)
		c.must(json.Unmarshal(text, &found))
		if len(found.Keys) != 1 || !slices.Equal(found.Keys[0].Machines, []cluster.Name{dead.Name}) {
			t.Errorf("%s", text)
		}
	})
}

// TestMachineKeySurvivesFailover: a key that is newer than the last routine request is found at the
// demotion, and the next master lists it with the same ID.
func TestMachineKeySurvivesFailover(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{Pool: 3}, func(t *testing.T, c *Cluster) {
		const entry = "node4 ssh-key node2 machine-key listed"
		n := c.Node(4)
		c.Must(Candidate(n, true))
		c.giveMachineKey(n, c.Node(2))
		c.Must(Candidate(n, false))
		first := c.wantMachineKeys("demoted", entry)[0]
		c.changeMaster()
		if e := c.wantMachineKeys("new master", entry)[0]; e.ID != first.ID {
			t.Errorf("%+v, was %+v", e, first)
		}
		c.Must(Candidate(n, true))
		c.wantMachineKeys("promoted")
	})
}

// TestMachineKeyOfRegularNode: a node that never was a candidate is named, too, even with a key that is
// newer than the last routine request.
func TestMachineKeyOfRegularNode(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, Options{Pool: 1}, func(t *testing.T, c *Cluster) {
		c.giveMachineKey(c.Node(2), c.Node(1))
		c.Pass(62 * time.Second)
		if proof := readProof(c.Must(Candidate(c.Node(2), false))); proof != "" {
			t.Errorf("without a loss of role: %s", proof)
		}
		c.giveMachineKey(c.Node(3), c.Node(1))
		for _, change := range []Change{Offline(c.Node(2), true), Remove(c.Node(3))} {
			if proof := readProof(c.Must(change)); !strings.HasSuffix(proof, ": possible on "+string(c.Node(1).Name)+"\n") {
				t.Errorf("%s: %s", change.ID, proof)
			}
		}
		c.Must(Offline(c.Node(2), false))
		c.wantMachineKeys("online again", "node3 ssh-key node1 machine-key listed")
	})
}

// TestMachineKeyOutlastsMasters: no master has to ask a machine that is dead or removed.
func TestMachineKeyOutlastsMasters(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 5, Options{}, func(t *testing.T, c *Cluster) {
		entries := []string{"node4 ssh-key node2 machine-key listed", "node5 ssh-key node2 machine-key listed"}
		c.giveMachineKey(c.Node(5), c.Node(2))
		c.Pass(63 * time.Second)
		c.giveMachineKey(c.Node(4), c.Node(2))
		c.Must(Remove(c.Node(4)))
		c.Node(4).Crash()
		c.Node(5).Crash()
		c.Master().Restart()
		c.Must(Remove(c.Node(5)))
		c.wantMachineKeys("after a restart", entries...)
		c.changeMaster()
		c.wantMachineKeys("after a failover", entries...)
	})
}
