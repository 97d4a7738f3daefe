package vcluster

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"rolekey/internal/report/finding"
	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
	"rolekey/tests/harness/agreement"
	"rolekey/tests/harness/suite"
)

// newHostKey replaces the host key of the node's sshd, and returns the new one.
func (n *Node) newHostKey() string {
	n.c.t.Helper()
	line := hostKey(n.c)
	n.c.must(os.WriteFile(n.hostKeyFile(), line, 0o644))
	return strings.Fields(string(line))[1]
}

// trusted returns nil if this host key is in known_hosts on all nodes.
func (c *Cluster) trusted(key string) error {
	for _, n := range c.Nodes {
		text, err := os.ReadFile(n.at.In("/root/.ssh/known_hosts"))
		if err != nil || !strings.Contains(string(text), key) {
			return fmt.Errorf("%s does not know the key: %w", n.Short(), err)
		}
	}
	return nil
}

// TestHostKeysSurviveFailover: after a failover, keys still wait for the administrator's decision.
// New host keys of normal nodes are accepted under both masters.
func TestHostKeysSurviveFailover(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{Pool: 3}, func(t *testing.T, c *Cluster) {
		first := c.Master()
		candidate, normal := c.Node(2), c.Node(4)
		if candidate == first {
			candidate = c.Node(3)
		}
		pending := func() (digest string) {
			c.Await(time.Minute, func() error {
				st, err := c.State()
				if err != nil {
					return err
				}
				p := st.Node(candidate.ID).PendingHostKeys
				if p == nil {
					return errors.New("nothing waits")
				}
				d, err := p.Digest()
				digest = d.String()
				return err
			})
			return digest
		}
		key, other := candidate.newHostKey(), normal.newHostKey()
		waiting := agreement.Failure{Code: "new-host-keys", Severity: finding.Warning, Text: "gnt-node accept-host-keys " + string(candidate.Name)}
		c.WantAgreement(waiting)
		digest := pending()
		c.Await(time.Minute, func() error { return c.trusted(other) })
		first.Crash()
		c.Await(Limit, func() error { _, err := c.one(); return err })
		if got := pending(); got != digest {
			t.Errorf("under the next master %s waits instead of %s", got, digest)
		}
		first.Start()
		c.Settle()
		if c.trusted(key) == nil {
			t.Error("it is believed before anybody decided")
		}

		c.WantAgreement(waiting)
		c.Do(Change{ID: opcode.ClusterVerify})
		c.wantHostKeyFindings("after a verify", 1)

		c.Must(Change{ID: opcode.NodeAcceptHostKeys, Node: string(candidate.Name), Digest: digest})
		c.wantHostKeyFindings("after the acceptance", 0)
		c.Await(Limit, func() error { return c.trusted(key) })
	})
}

func (c *Cluster) wantHostKeyFindings(when string, want int) {
	c.t.Helper()
	status, err := readJSON[wire.Status](c.Master(), "/2/status")
	c.must(err)
	if got := strings.Count(fmt.Sprint(status.Findings), "has new host keys"); got != want {
		c.t.Errorf("%s: got %d findings about host keys, want %d: %+v", when, got, want, status.Findings)
	}
}
