package vcluster

import (
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"filippo.io/age"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/state"
	"rolekey/pki/services"
	"rolekey/rpc"
	"rolekey/tests/harness/suite"
)

// offered is what the nodes get in these tests.
const offered = `
[authority.services]
renew = "automatic"
[grant.web]
to = ["all"]
certificate = "services"
use = ["server", "client"]
names = ["{name}"]
lifetime = "30d"
[grant.db]
to = ["tag:db"]
certificate = "services"
use = ["server"]
names = ["{name}"]
lifetime = "30d"
[grant.token]
to = ["tag:db"]
secret = "token"
`

// change commits a change as root does it.
func (c *Cluster) change(kind string, body any) {
	c.t.Helper()
	c.Await(Limit, func() error {
		m, err := c.one()
		if err != nil {
			return err
		}
		return m.Masterd().Change(c.t.Context(), kind, body, "test", rpc.NewRequestID())
	})
}

// offer describes the grants, and waits until all nodes have theirs. The nodes get the tag db.
func (c *Cluster) offer(db ...*Node) {
	c.t.Helper()
	c.Await(Limit, func() error {
		st, err := c.State()
		if err == nil && st.FeatureLevel < state.LevelGrants {
			err = fmt.Errorf("feature level %d", st.FeatureLevel)
		}
		return err
	})
	c.describeOffer()
	for _, n := range db {
		c.change(state.KindNodeChange, state.NodeChange{Node: n.ID, AddTags: []string{"db"}})
	}
	c.Await(Limit, func() error {
		for _, n := range c.Nodes {
			if err := n.has("web", true); err != nil {
				return err
			}
			if err := errors.Join(n.has("db", slices.Contains(db, n)), n.has("token", slices.Contains(db, n))); err != nil {
				return err
			}
		}
		return c.inTouch()
	})
}

// describeOffer commits the grants and their secret, and waits for no node.
func (c *Cluster) describeOffer() {
	c.t.Helper()
	parsed, err := grants.Parse("grants", offered)
	c.must(err)
	root, err := services.NewRoot("services", "vc.test", time.Now())
	c.must(err)
	key, err := root.MarshalKey()
	c.must(err)
	c.change(state.KindGrants, state.GrantsChange{
		Text: offered, Config: *parsed, Was: cluster.DigestOf(nil), New: []state.NewRoot{{Authority: "services", Cert: root.Cert.Raw, Key: key}},
	})
	c.setSecret("first")
}

func (c *Cluster) setSecret(text string) {
	c.t.Helper()
	salt := make([]byte, grants.SaltSize)
	_, _ = rand.Read(salt) // never fails
	c.change(state.KindGrantValue, state.GrantValueChange{Kind: state.ValueSecret, Name: "token", Content: cluster.NewSecret(append(salt, text...))})
}

// given returns the path of a file of a grant.
func (n *Node) given(grant, file string) string { return filepath.Join(n.at.GrantsDir(), grant, file) }

// has returns an error unless the node has files of a grant, or has none.
func (n *Node) has(grant string, want bool) error {
	list, err := os.ReadDir(n.given(grant, ""))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if got := len(list) > 0; got != want {
		return fmt.Errorf("%s has files of %s: %t, want %t", n.Short(), grant, got, want)
	}
	return nil
}

func certificates(path string) (list []*x509.Certificate, err error) {
	text, err := os.ReadFile(path)
	for err == nil {
		var block *pem.Block
		if block, text = pem.Decode(text); block == nil {
			break
		}
		var cert *x509.Certificate
		cert, err = x509.ParseCertificate(block.Bytes)
		list = append(list, cert)
	}
	return list, err
}

// accepts returns nil if a service of this node, which follows the lists of revoked
// certificates, accepts a certificate.
func (n *Node) accepts(cert *x509.Certificate) error {
	roots, err := certificates(n.given("web", "ca.pem"))
	if err != nil {
		return err
	}
	pool := x509.NewCertPool()
	for _, r := range roots {
		pool.AddCert(r)
	}
	if _, err := cert.Verify(x509.VerifyOptions{Roots: pool, CurrentTime: time.Now(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}}); err != nil {
		return fmt.Errorf("%s refuses %s: %w", n.Short(), cert.Subject, err)
	}
	text, err := os.ReadFile(n.given("web", "crl.pem"))
	if err != nil {
		return err
	}
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		list, err := x509.ParseRevocationList(block.Bytes)
		if err != nil {
			return err
		}
		if slices.ContainsFunc(list.RevokedCertificateEntries, func(e x509.RevocationListEntry) bool { return e.SerialNumber.Cmp(cert.SerialNumber) == 0 }) {
			return fmt.Errorf("%s knows that %s was revoked", n.Short(), cert.Subject)
		}
	}
	return nil
}

// inTouch returns an error unless the services of all nodes that run accept one another.
func (c *Cluster) inTouch() error {
	for _, from := range c.Nodes {
		certs, err := certificates(from.given("web", "cert.pem"))
		if err != nil || len(certs) == 0 {
			return fmt.Errorf("%s: %w", from.Short(), errors.Join(err, errors.New("no certificate")))
		}
		for _, to := range c.Nodes {
			if err := to.accepts(certs[0]); err != nil {
				return err
			}
		}
	}
	return nil
}

// steady waits for something, and wants the services of all nodes to accept one another at
// every moment until then.
func (c *Cluster) steady(until func() error) {
	c.t.Helper()
	c.Await(3*Limit, func() error {
		c.must(c.inTouch())
		return until()
	})
}

// TestRecoverDisturbsNoService: two of three voters are lost and return later. At every moment
// the services of all nodes accept one another, and root need not confirm any grants.
func TestRecoverDisturbsNoService(t *testing.T) {
	suite.Require(t, suite.Slow)
	recoverable(t, 4, Options{}, func(t *testing.T, c *Cluster, id age.Identity) {
		c.offer(c.Node(4))
		left, lost := c.lose()
		c.goOn(left, id)
		c.steady(left.ready)
		c.Heal()
		for _, n := range lost {
			n.Start()
		}
		c.steady(c.Check)
		c.allAgain(3)
		for range 60 {
			c.must(c.inTouch())
			c.Pass(time.Second)
		}
		st, err := c.State()
		c.must(err)
		for _, n := range st.SortedNodes() {
			if n.Confirmed != nil || !n.HeldGrants.IsZero() {
				t.Errorf("root must confirm %s", n.Name)
			}
		}
		c.must(c.Node(4).has("db", true))
	})
}

// TestG5RecoverGivesNoGrantBack: the surviving candidate was cut off while node 5 lost its tag,
// and the secret changed. After the recovery node 5 gets neither back, its certificate stays
// worthless, and node 4 keeps its files until root confirms what it gets.
func TestG5RecoverGivesNoGrantBack(t *testing.T) {
	suite.Require(t, suite.Slow)
	recoverable(t, 5, Options{}, func(t *testing.T, c *Cluster, id age.Identity) {
		n4, n5 := c.Node(4), c.Node(5)
		c.offer(n4, n5)
		stolen, err := certificates(n5.given("db", "cert.pem"))
		c.must(err)
		left := c.other()
		c.Partition(left)
		c.Await(Limit, func() error {
			m, err := c.one()
			if err == nil && m == left {
				err = errNoMaster
			}
			return err
		})
		c.change(state.KindNodeChange, state.NodeChange{Node: n5.ID, DelTags: []string{"db"}})
		c.setSecret("second")
		worthless := func() error {
			if err := n4.accepts(stolen[0]); err == nil {
				return errors.New("the certificate of node 5 is accepted")
			}
			text, err := os.ReadFile(n4.given("token", "secret"))
			if err == nil && string(text) != "second" {
				err = fmt.Errorf("the secret is %q", text)
			}
			return errors.Join(err, n5.has("db", false), n5.has("token", false))
		}
		c.Await(Limit, worthless)
		var lost []*Node
		for _, n := range c.Nodes[:3] {
			if n != left {
				lost = append(lost, n)
				n.Crash()
			}
		}
		c.Heal()
		if r := c.goOn(left, id); !r.Behind {
			t.Fatalf("reply %+v", r)
		}
		c.Await(Limit, left.ready)
		for range 60 {
			c.must(worthless())
			c.Pass(5 * time.Second)
		}
		for _, n := range lost {
			n.Start()
		}
		c.allAgain(3)
		c.must(worthless())
		c.change(state.KindGrantsConfirm, state.GrantsConfirm{Nodes: []cluster.NodeID{n4.ID, n5.ID}})
		st, err := c.State()
		c.must(err)
		tagged := slices.Contains(st.Node(n5.ID).Tags, "db") // unless the survivor had heard of the change
		c.Await(Limit, func() error { return n5.has("db", tagged) })
	})
}

// TestRestoreDisturbsNoService: all candidates are lost, and a new machine continues by a backup.
// The services of the remaining node go on, and the new machine gets what it should have.
func TestRestoreDisturbsNoService(t *testing.T) {
	suite.Require(t, suite.Slow)
	id, err := NewIdentity()
	if err != nil {
		t.Fatal(err)
	}
	Run(t, 4, Options{Recovery: id.Recipient().String()}, func(t *testing.T, c *Cluster) {
		n4 := c.Node(4)
		c.offer(n4)
		st, err := c.State()
		c.must(err)
		clear, err := c.Master().ClearBackup(id)
		c.must(err)
		lost := c.Nodes[:3]
		for _, n := range lost {
			n.PowerOff()
		}
		fresh := c.Machine()
		fresh.ID = cluster.NewUUID()
		req := rpc.RestoreRequest{Cluster: st.Cluster.UUID, Node: fresh.ID, Incarnation: 1, Name: fresh.Name, SSHSetup: true, Backup: clear}
		goesOn := func() {
			c.must(errors.Join(n4.has("db", true), n4.has("token", true)))
			certs, err := certificates(n4.given("web", "cert.pem"))
			c.must(errors.Join(err, n4.accepts(certs[0])))
		}
		c.Await(Limit, func() error {
			goesOn()
			_, err := fresh.Restore(req, id)
			return err
		})
		c.Await(3*Limit, func() error {
			goesOn()
			return errors.Join(fresh.ready(), fresh.has("web", true), n4.has("web", true))
		})
		c.Heal()
		for _, n := range lost {
			n.Start()
		}
		c.Await(3*Limit, func() error {
			goesOn()
			return c.inTouch()
		})
	})
}
