package vcluster

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/opcode"
	"rolekey/pki"
	"rolekey/tests/harness/suite"
)

// TestG7TwoRenewals: a node whose addresses change renews its certificates by itself, and a
// job of the master retires the replaced ones. If both happen at the same time, neither
// removes the key that the other has just taken into use.
func TestG7TwoRenewals(t *testing.T) {
	suite.Require(t, suite.Slow)
	r, rounds := NewRand(t), 4
	if suite.Includes(suite.Systems) {
		rounds = 15
	}
	if every {
		rounds = 60
	}
	for range rounds {
		Run(t, 3, Options{Pool: 2}, func(t *testing.T, c *Cluster) {
			n := c.Node(3)
			for i := range 8 {
				list := []netip.Addr{n.Addr}
				if i%2 == 0 {
					list = append(list, elsewhere(n))
				}
				c.Must(Change{ID: opcode.NodeSetParams, Node: string(n.Name), Addresses: list, Force: true})
				c.Pass(time.Duration(r.IntN(250)) * time.Millisecond)
			}
			c.Settle()
			c.Await(Limit, func() error { return renewedBy(c, n) })
		})
	}
}

// renewedBy checks that a node's certificates contain its current addresses, and that the
// node uses no retired one.
func renewedBy(c *Cluster, n *Node) error {
	st, err := c.State()
	if err != nil {
		return err
	}
	intent := st.Node(n.ID)
	for kind, der := range map[string][]byte{"server": intent.Certs.Server, "identity": intent.Certs.Identity} {
		cert, err := pki.ParseCertDER(der)
		if err != nil {
			return err
		}
		id, err := pki.Identify(cert)
		switch {
		case err != nil:
			return err
		case !slices.Equal(id.Addresses, intent.Addresses):
			return fmt.Errorf("the %s certificate of %s is for %v, it is at %v", kind, n.Short(), id.Addresses, intent.Addresses)
		case !slices.Equal(intent.Pins(kind), []cluster.Digest{id.Pin}):
			return fmt.Errorf("the %s certificate of %s is not the only one that is pinned", kind, n.Short())
		}
	}
	return nil
}
