package vcluster

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"filippo.io/age"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/state"
	"rolekey/tests/harness/suite"
)

// returnLost starts the nodes that a recovery has left behind, and waits until they follow the new master.
func (c *Cluster) returnLost(lost []*Node) {
	c.t.Helper()
	c.Heal()
	for _, n := range lost {
		n.Start()
	}
	c.Settle()
}

// wantAwaiting lets some minutes pass, and fails unless each of the nodes still awaits its promotion.
func (c *Cluster) wantAwaiting(nodes ...*Node) {
	c.t.Helper()
	c.Pass(3 * time.Minute)
	st, err := c.State()
	c.must(err)
	for _, n := range nodes {
		if in := st.Node(n.ID); !in.AwaitsPromotion() {
			c.t.Fatalf("%s does not await its promotion: %+v", n.Short(), in.Flags)
		}
	}
}

func (c *Cluster) awaitCandidate(n *Node) {
	c.t.Helper()
	c.Await(Limit, func() error {
		st, err := c.State()
		if err == nil && !st.Node(n.ID).Flags.MasterCandidate {
			err = fmt.Errorf("%s is no candidate", n.Short())
		}
		return err
	})
}

// nameGanetiMaster writes the file in which Ganeti tells each of the nodes who its master is.
func (c *Cluster) nameGanetiMaster(master *Node, nodes ...*Node) {
	c.t.Helper()
	for _, n := range nodes {
		path := n.Paths().In("/var/lib/ganeti/ssconf_master_node")
		c.must(errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(master.Name+"\n"), 0o644)))
	}
}

// offerToCandidates adds a certificate and a secret for the role of a candidate to the usual grants.
func (c *Cluster) offerToCandidates() {
	c.t.Helper()
	c.offer()
	text := offered + `[grant.etcd]
to = ["role:candidate"]
certificate = "services"
use = ["server"]
names = ["{name}"]
[grant.etcd-token]
to = ["role:candidate"]
secret = "token"
`
	parsed, err := grants.Parse("grants", text)
	c.must(err)
	c.change(state.KindGrants, state.GrantsChange{Text: text, Config: *parsed, Was: cluster.DigestOf([]byte(offered))})
	c.Await(Limit, func() (err error) {
		for _, n := range c.Nodes[:3] {
			err = errors.Join(err, n.has("etcd", true), n.has("etcd-token", true))
		}
		return err
	})
}

func (n *Node) readGrant(grant, file string) []byte {
	n.c.t.Helper()
	text, err := os.ReadFile(n.given(grant, file))
	n.c.must(err)
	return text
}

// A former candidate keeps the files of its role, and gets new ones only for its other grants.
func TestG5FormerCandidateGetsNothingNew(t *testing.T) {
	suite.Require(t, suite.Slow)
	recoverable(t, 3, Options{}, func(t *testing.T, c *Cluster, id age.Identity) {
		c.offerToCandidates()
		c.Pass(10 * time.Second)
		left, lost := c.lose()
		if r := c.goOn(left, id); fmt.Sprint(r.Withheld) != "[etcd etcd-token]" || r.FollowsGaneti {
			t.Errorf("the recovery withholds %v, and follows Ganeti: %t", r.Withheld, r.FollowsGaneti)
		}
		c.Await(Limit, left.ready)
		c.setSecret("second")

		kept := lost[0]
		etcd, web := kept.readGrant("etcd", "cert.pem"), kept.readGrant("web", "cert.pem")
		c.returnLost(lost)
		c.wantAwaiting(lost...)
		c.must(c.inTouch())
		if !bytes.Equal(etcd, kept.readGrant("etcd", "cert.pem")) || string(kept.readGrant("etcd-token", "secret")) != "first" {
			t.Error("a former candidate got a new certificate or secret of its role")
		}
		if bytes.Equal(web, kept.readGrant("web", "cert.pem")) {
			t.Error("a former candidate did not get the new certificate that all nodes get")
		}

		c.Must(Candidate(kept, true))
		c.Must(Candidate(lost[1], false))
		c.Await(Limit, func() error {
			if bytes.Equal(etcd, kept.readGrant("etcd", "cert.pem")) || string(kept.readGrant("etcd-token", "secret")) != "second" {
				return errors.New("the promoted node has its old files")
			}
			return errors.Join(lost[1].has("etcd", false), lost[1].has("etcd-token", false))
		})
	})
}

// Beside Ganeti, the master promotes the node that most nodes take for Ganeti's master, which need not be
// the deposed one. The others wait for a sync.
func TestRecoveryPromotesOnlyGanetisMaster(t *testing.T) {
	suite.Require(t, suite.Slow)
	recoverable(t, 3, Options{}, func(_ *testing.T, c *Cluster, id age.Identity) {
		c.adoptGaneti()
		c.Settle()
		left, lost := c.lose()
		deposed, master := lost[0], lost[1]
		c.goOn(left, id)
		c.returnLost(lost)
		c.nameGanetiMaster(deposed, deposed)
		c.wantAwaiting(lost...)

		c.nameGanetiMaster(master, left, master)
		c.awaitCandidate(master)
		c.wantAwaiting(deposed)

		c.mustStoreRoles(11, c.Nodes)
		c.awaitCandidate(deposed)
	})
}
