package vcluster

import (
	"crypto/x509"
	"errors"
	"os"
	"testing"
	"time"

	"rolekey/masterd/state"
	"rolekey/tests/harness/suite"
)

// TestServicesHealAfterJumpAhead: all clocks jump beyond the certificates' lifetime, and back.
func TestServicesHealAfterJumpAhead(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 2, Options{}, jumpAndRevoke)
}

func jumpAndRevoke(t *testing.T, c *Cluster) {
	const jump = 40 * 24 * time.Hour
	first, second := c.Node(1), c.Node(2)
	c.offer(first, second)
	var old []*x509.Certificate
	for _, n := range c.Nodes {
		certs, err := certificates(n.given("db", "cert.pem"))
		c.must(err)
		old = append(old, certs[0])
		n.StepClock(jump)
	}
	c.Await(Limit, func() error {
		for _, n := range c.Nodes {
			if certs, err := certificates(n.given("web", "cert.pem")); err != nil || !certs[0].NotBefore.After(time.Now()) {
				return errors.Join(err, errors.New("not renewed"))
			}
		}
		return nil
	})
	c.change(state.KindNodeChange, state.NodeChange{Node: first.ID, DelTags: []string{"db"}})
	for _, n := range c.Nodes {
		n.StepClock(-jump)
	}
	c.Await(2*c.opts.Lease, c.inTouch)
	c.change(state.KindNodeChange, state.NodeChange{Node: second.ID, DelTags: []string{"db"}})
	c.Await(Limit, func() error {
		if first.accepts(old[0]) == nil || first.accepts(old[1]) == nil {
			return errors.New("a certificate from before the jump is not revoked")
		}
		return nil
	})
	der, err := os.ReadFile(first.given("web", "crl.der"))
	c.must(err)
	if list, err := x509.ParseRevocationList(der); err != nil || list.ThisUpdate.After(time.Now()) {
		t.Errorf("the list is not valid: %v", err)
	}
}

// TestOneOldDateReplacesNoServiceCertificate: the master's own certificate seems to begin in the future.
// It is replaced only when the other clock agrees, and then at once.
func TestOneOldDateReplacesNoServiceCertificate(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 2, Options{Pool: 1}, func(t *testing.T, c *Cluster) {
		const jump = 40 * day
		master, other := c.Node(1), c.Node(2)
		checkAhead := func() error {
			if certs, err := certificates(master.given("web", "cert.pem")); err != nil || !certs[0].NotBefore.After(time.Now()) {
				return errors.Join(err, errors.New("the certificate has the earlier date"))
			}
			return nil
		}
		c.offer(master, other)
		master.StepClock(jump)
		other.StepClock(jump)
		c.Await(Limit, checkAhead)
		c.Pass(c.opts.Lease)
		master.StepClock(-jump)
		c.Pass(3 * time.Minute)
		c.must(checkAhead())
		other.StepClock(-jump)
		c.Await(2*c.opts.Lease, c.inTouch)
	})
}
