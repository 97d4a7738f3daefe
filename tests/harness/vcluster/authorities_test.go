package vcluster

import (
	"errors"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/tests/harness/suite"
)

// serviceRoots returns the certificates of the authorities for services that nodes trust.
func (c *Cluster) serviceRoots() (out []cluster.Digest) {
	st, err := c.State()
	c.must(err)
	for _, a := range st.Grants.Authorities {
		for _, root := range a.Roots {
			out = append(out, cluster.DigestOf(root.Cert))
		}
	}
	return out
}

// TestG7AuthoritiesAndFailover: a candidate is demoted, and another one becomes master at any
// moment after that. The authorities are replaced, and until then the services of all nodes
// accept one another at every moment.
func TestG7AuthoritiesAndFailover(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 5, Options{Pool: 4}, func(t *testing.T, c *Cluster) {
		c.offer()
		for range 4 {
			before, lost := c.serviceRoots(), c.other()
			_, err := c.SubmitTo(c.Master(), Candidate(lost, false))
			c.must(err)
			c.Pass(time.Duration(c.rand.IntN(800)) * time.Millisecond)
			c.must(c.inTouch())
			st, err := c.State()
			c.must(err)
			for _, id := range st.Voters() {
				if id != st.Master && id != lost.ID {
					_, err = c.ByID(id).failover("")
					break
				}
			}
			c.must(err)
			c.steady(func() error {
				if _, err := c.State(); err != nil {
					return err
				}
				return c.none(before, c.serviceRoots)
			})
			c.Settle()
			c.Must(Candidate(lost, true))
			c.Settle()
		}
		if n := len(c.serviceRoots()); n != 1 {
			t.Error(errors.New("former authorities are still trusted"), n)
		}
	})
}
