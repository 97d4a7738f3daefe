package vcluster

import (
	"slices"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
	"rolekey/tests/harness/suite"
)

// copyKey adds the present SSH key of the candidate from to the key file of the node to, as
// ssh-copy-id would.
func (c *Cluster) copyKey(from, to *Node) {
	c.t.Helper()
	st, err := c.State()
	c.must(err)
	p := &crowd{c, map[string]cluster.SSHKey{"copied": st.Node(from.ID).Keys.SSH[0]}}
	p.appendLine(to, "copied")
}

// wantOpenLines checks on which nodes a line with a replaced key leaves the job incomplete, which makes
// its command exit with 3.
func (c *Cluster) wantOpenLines(when string, j *state.Job, nodes ...*Node) {
	c.t.Helper()
	var got, want []string
	for _, n := range nodes {
		want = append(want, string(n.Name))
	}

	for _, f := range j.Findings {
		for _, n := range c.Nodes {
			isAboutNode := slices.ContainsFunc(f.Subjects, func(s finding.Subject) bool { return s.Kind == finding.KindNode && s.Name == string(n.Name) })
			if !f.Advisory && f.Code == "remaining-unmanaged-line" && isAboutNode {
				got = append(got, string(n.Name))
			}
		}
	}

	if !slices.Equal(got, want) || j.Findings.LeavesOpen() != (len(want) > 0) {
		c.t.Errorf("%s: open lines on %q, want %q: %+v", when, got, want, j.Findings)
	}
}

// TestG4RenewalAwaitsLinesOfReplacedKeys: each line is written just before the job, so only a fresh
// report shows it. The lines of earlier steps stay, and must not affect later jobs.
func TestG4RenewalAwaitsLinesOfReplacedKeys(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{}, func(t *testing.T, c *Cluster) {
		renew := Change{ID: opcode.ClusterRenewCrypto, NewSSH: true}
		renewOne := func(n *Node) Change {
			return Change{ID: opcode.ClusterRenewCrypto, NewSSH: true, Node: string(n.Name)}
		}
		first, second, regular := c.Node(1), c.Node(2), c.Node(4)

		if j := c.Must(renew); len(j.Findings) > 0 || len(j.Remaining) > 0 {
			t.Errorf("a healthy cluster: %+v, %v", j.Findings, j.Remaining)
		}

		c.copyKey(second, regular)
		c.wantOpenLines("another kind of key", c.Must(Change{ID: opcode.ClusterRenewCrypto, NewGossip: true}))
		c.wantOpenLines("another node's key", c.Must(renewOne(first)))
		c.wantOpenLines("the node's key", c.Must(renewOne(second)), regular)
		c.wantOpenLines("a line of an earlier key", c.Must(renewOne(second)))
		c.wantOpenLines("a line of an earlier key, all nodes", c.Must(renew))

		c.copyKey(second, second)
		c.wantOpenLines("a line on the key's own node", c.Must(renew), second)

		c.copyKey(first, regular)
		c.wantOpenLines("a change of type", c.Must(Change{ID: opcode.ClusterSetParams, KeyType: "ecdsa"}), regular)

		c.wantOpenLines("a change of mode", c.Must(Change{ID: opcode.ClusterSetParams, KeyMode: cluster.KeyShared}))
		c.copyKey(first, regular)
		c.wantOpenLines("the shared key", c.Must(renew), regular)

		c.Hire("alice")
		c.copyKey(first, second)
		c.wantOpenLines("autolock", c.Must(Change{ID: opcode.ClusterLock, On: new(true)}), second)

		c.copyKey(first, regular)
		c.Must(Offline(regular, true))
		c.wantOpenLines("an offline node", c.Must(renew))
	})
}
